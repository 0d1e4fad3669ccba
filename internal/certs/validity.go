package certs

import (
	"cmp"
	"crypto/x509"
	"slices"
	"time"
)

// Validity is the period in which a certificate is accepted, which the CAs of its chain limit too.
// The zero value stands for no certificate.
type Validity struct {
	// Until is the earliest expiry in the chain.
	Until time.Time
	// From is the start of the certificate that expires first, so that the period is that
	// certificate's lifetime. If the chain is not valid yet, From is the time when it will be.
	From time.Time
	// ExpiringCA names the CA or intermediate that expires at Until. It is empty if the certificate
	// itself expires before all of them.
	ExpiringCA string
	// PendingCA names the CA or intermediate that is not valid before From, if there is one.
	PendingCA string
	// IgnoredCA names a CA that is not valid now, and that LikelyValidity has left out.
	IgnoredCA string
}

// Covers reports whether the certificate is accepted at the time for which v was computed.
func (v Validity) Covers(now time.Time) bool { return !now.Before(v.From) && !now.After(v.Until) }

// Problem explains why the certificate is not accepted, and returns "" if it is.
func (v Validity) Problem(now time.Time) string {
	switch {
	case now.Before(v.From):
		return notValidYet(v.PendingCA, v.From)
	case now.After(v.Until):
		return hasExpired(v.ExpiringCA)
	}
	return ""
}

// Chains holds the alternative paths from one certificate to its CAs. Each starts with that
// certificate. There are several if a CA was renewed with the same key, or is cross-signed.
type Chains [][]*x509.Certificate

// ChainsOf returns the chains of a certificate as far as the given issuers reach, whether or not
// they are valid now. There is always at least one.
func ChainsOf(leaf *x509.Certificate, issuers []*x509.Certificate) Chains {
	issuers = slices.DeleteFunc(slices.Clone(issuers), leaf.Equal)
	all, err := verifyIgnoringTime(leaf, issuers, issuers, anyUsage)
	if err != nil {
		return Chains{{leaf}}
	}
	// Every issuer has served as a root, so drop the chains that another one continues.
	return slices.DeleteFunc(slices.Clone(all), func(chain []*x509.Certificate) bool {
		return slices.ContainsFunc(all, func(other []*x509.Certificate) bool {
			return len(other) > len(chain) && slices.Equal(other[:len(chain)], chain)
		})
	})
}

// Validity returns the period in which at least one chain is valid. If there are several such
// periods, it returns the first that has not ended, or else the last.
func (c Chains) Validity(now time.Time) Validity {
	var v Validity
	for _, chain := range slices.SortedFunc(slices.Values(c), func(a, b []*x509.Certificate) int {
		return lastToStart(a).NotBefore.Compare(lastToStart(b).NotBefore)
	}) {
		start, end := lastToStart(chain), firstToExpire(chain)
		switch {
		case !end.NotAfter.After(v.Until):
			continue
		case now.After(v.Until):
			v = Validity{}
			if now.Before(start.NotBefore) {
				v = Validity{From: start.NotBefore, PendingCA: nameIfCA(start, chain[0])}
			}
		case start.NotBefore.After(v.Until):
			return v
		}
		v.Until, v.ExpiringCA = end.NotAfter, nameIfCA(end, chain[0])
		if !now.Before(v.From) && !now.Before(end.NotBefore) {
			v.From = end.NotBefore
		}
	}
	return v
}

// LikelyValidity is Validity for chains that are only a guess, because no trusted CA confirms them. It
// ignores the CAs that are not valid now, which may be cross-signatures or old roots that clients do not use.
func (c Chains) LikelyValidity(now time.Time) Validity {
	isInvalid := func(cert *x509.Certificate) bool { return now.Before(cert.NotBefore) || now.After(cert.NotAfter) }
	strict := c.Validity(now)
	if leaf := c[0][0]; strict.Covers(now) || isInvalid(leaf) {
		return strict
	}
	var valid Chains
	for _, chain := range c {
		valid = append(valid, slices.DeleteFunc(slices.Clone(chain), isInvalid))
	}
	v := valid.Validity(now)
	v.IgnoredCA = cmp.Or(strict.PendingCA, strict.ExpiringCA)
	return v
}

// lastToStart prefers the leaf in a tie.
func lastToStart(chain []*x509.Certificate) *x509.Certificate {
	return slices.MaxFunc(chain, func(a, b *x509.Certificate) int { return a.NotBefore.Compare(b.NotBefore) })
}

// firstToExpire prefers the CA in a tie. Many CAs cap a certificate at their own expiry, and renewing
// such a certificate gains nothing.
func firstToExpire(chain []*x509.Certificate) *x509.Certificate {
	first := chain[0]
	for _, c := range chain[1:] {
		if !c.NotAfter.After(first.NotAfter) {
			first = c
		}
	}
	return first
}

// nameIfCA returns the name of c, or "" if c is the leaf.
func nameIfCA(c, leaf *x509.Certificate) string {
	if c.Equal(leaf) {
		return ""
	}
	return cmp.Or(c.Subject.CommonName, c.Subject.String(), c.SerialNumber.String())
}

var anyUsage = x509.VerifyOptions{KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}

// verifyIgnoringTime is like leaf.Verify, but makes every check except that of the validity periods.
// crypto/x509 has no option for that, so it is given copies that are always valid. Their signatures
// still verify, because a signature covers the raw bytes.
func verifyIgnoringTime(
	leaf *x509.Certificate, intermediates, roots []*x509.Certificate, with x509.VerifyOptions,
) (Chains, error) {
	with.CurrentTime = time.Now()
	originals := make(map[string]*x509.Certificate)
	alwaysValid := func(c *x509.Certificate) *x509.Certificate {
		originals[string(c.Raw)] = c
		valid := *c
		valid.NotBefore, valid.NotAfter = with.CurrentTime, with.CurrentTime
		return &valid
	}
	with.Intermediates, with.Roots = x509.NewCertPool(), x509.NewCertPool()
	for _, c := range intermediates {
		with.Intermediates.AddCert(alwaysValid(c))
	}
	for _, c := range roots {
		with.Roots.AddCert(alwaysValid(c))
	}
	chains, err := alwaysValid(leaf).Verify(with)
	for _, chain := range chains {
		for i, c := range chain {
			chain[i] = originals[string(c.Raw)]
		}
	}
	return chains, err
}
