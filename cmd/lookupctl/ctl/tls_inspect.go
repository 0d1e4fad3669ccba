package ctl

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/certs"
)

// expiryWarning is how long before its expiry a certificate is flagged as expiring.
const expiryWarning = 30 * 24 * time.Hour

func (p *program) tlsInspect() *cobra.Command {
	return &cobra.Command{
		Use:   "inspect FILE…",
		Short: "Show the names, issuer and expiry of certificates",
		Long: `inspect shows the names, issuer and expiry date of every certificate in the
given files. It skips private keys.`,
		Example: "  lookupctl tls inspect certs/*.pem",
		RunE: p.offline(func(_ context.Context, files []string) error {
			var all []Certificate
			for _, file := range files {
				found, err := readCertificates(file, p.clock())
				if err != nil && len(files) > 1 && strings.HasSuffix(file, "-key.pem") {
					// A glob such as *.pem also matches the private keys.
					continue
				}
				if err != nil {
					return err
				}
				p.out.Warn(certs.Files{Cert: file}.Warnings()...)
				all = append(all, found...)
			}
			return p.showCertificateList(all)
		}),
	}
}

func (p *program) showCertificates(dir string, names []string) error {
	var all []Certificate
	for _, name := range names {
		found, err := readCertificates(filepath.Join(dir, name+".pem"), p.clock())
		if err != nil {
			return err
		}
		all = append(all, found...)
	}
	return p.showCertificateList(all)
}

func readCertificates(file string, now time.Time) ([]Certificate, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	parsed, err := certs.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	var all []Certificate
	for _, c := range parsed {
		all = append(all, Certificate{
			File:   file,
			Name:   c.Subject.CommonName,
			Hosts:  append([]string{}, certs.Hosts(c)...),
			CA:     c.IsCA,
			Issuer: c.Issuer.CommonName,
			From:   c.NotBefore,
			Until:  c.NotAfter,
			Valid:  now.After(c.NotBefore) && now.Before(c.NotAfter),
		})
	}
	return all, nil
}

func (p *program) showCertificateList(all []Certificate) error {
	return p.out.Show(Certificates{all}, func(pg *output.Page) {
		rows := [][]output.Cell{output.Head("FILE", "NAME", "USE", "ISSUER", "EXPIRES", "STATE")}
		for _, c := range all {
			state, look := "valid", output.Good
			switch {
			case !c.Valid && p.clock().Before(c.From):
				state, look = "not yet valid", output.Bad
			case !c.Valid:
				state, look = "expired", output.Bad
			case c.Until.Sub(p.clock()) < expiryWarning:
				state, look = "expires soon", output.Bad
			}
			use := cmp.Or(strings.Join(c.Hosts, " "), "client")
			if c.CA {
				use = "signing"
			}
			row := output.Cells(c.File, c.Name, use, c.Issuer, c.Until.UTC().Format(time.DateOnly))
			rows = append(rows, append(row, look.Cell(state)))
		}
		pg.Table(rows, "ISSUER", "NAME")
	})
}
