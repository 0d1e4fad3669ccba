package release

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"

	"github.com/raftlookupd/raftlookupd/tools/licences"
)

// writeSBOM writes the list of modules in CycloneDX format.
func (r Release) writeSBOM(modules []licences.Module) error {
	self := cdx.Component{
		Type:     cdx.ComponentTypeApplication,
		Name:     "raftlookupd",
		Version:  r.Version,
		Licenses: licenceIDs("MIT"),
		BOMRef:   packageURL("github.com/raftlookupd/raftlookupd", "v"+r.Version),
	}
	self.PackageURL = self.BOMRef
	components, refs := []cdx.Component{}, []string{}
	for _, m := range modules {
		url := packageURL(m.Path, m.Version)
		refs = append(refs, url)
		components = append(components, cdx.Component{
			Type:               cdx.ComponentTypeLibrary,
			Name:               m.Path,
			Version:            m.Version,
			BOMRef:             url,
			PackageURL:         url,
			Licenses:           licenceIDs(m.IDs...),
			ExternalReferences: &[]cdx.ExternalReference{{Type: cdx.ERTypeDistribution, URL: m.Source()}},
		})
	}
	bom := cdx.NewBOM()
	bom.Metadata = &cdx.Metadata{Timestamp: r.Time.UTC().Format(time.RFC3339), Component: &self}
	bom.Components = &components
	bom.Dependencies = &[]cdx.Dependency{{Ref: self.BOMRef, Dependencies: &refs}}
	f, err := os.Create(filepath.Join(r.Out, "raftlookupd-"+r.Version+".cdx.json"))
	if err != nil {
		return err
	}
	// Use an older version of the specification, because scanners do not support the newest one
	// yet.
	return errors.Join(cdx.NewBOMEncoder(f, cdx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bom,
		cdx.SpecVersion1_5), f.Close())
}

func packageURL(path, version string) string { return "pkg:golang/" + path + "@" + version }

func licenceIDs(ids ...string) *cdx.Licenses {
	var all cdx.Licenses
	for _, id := range ids {
		all = append(all, cdx.LicenseChoice{License: &cdx.License{ID: id}})
	}
	return &all
}
