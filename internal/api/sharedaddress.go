package api

import "slices"

// SharesHTTPAddress reports whether another member advertises the same HTTP address as the member
// with this ID. This happens behind a load balancer, whose address may lead to any of the replicas.
func (s *Status) SharesHTTPAddress(id string) bool {
	i := slices.IndexFunc(s.Members, func(m Member) bool { return m.ID == id })
	if i < 0 || s.Members[i].Addresses.HTTP == "" {
		return false
	}
	own := s.Members[i]
	return slices.ContainsFunc(s.Members, func(m Member) bool {
		// A replica has the name and the address of the one that it replaces.
		return m.Name != own.Name && m.Role != RoleNone && m.Addresses.HTTP == own.Addresses.HTTP
	})
}
