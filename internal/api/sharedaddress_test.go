package api

import "testing"

func TestSharesHTTPAddress(t *testing.T) {
	member := func(id, name string, role Role, address string) Member {
		m := Member{ID: id, Name: name, Role: role}
		m.Addresses.HTTP = address
		return m
	}
	own := member("a", "r1", RoleVoter, "lookup:4161")
	for name, c := range map[string]struct {
		other Member
		want  bool
	}{
		"another address":   {member("b", "r2", RoleVoter, "other:4161"), false},
		"behind a balancer": {member("b", "r2", RoleVoter, "lookup:4161"), true},
		"a removed replica": {member("b", "r2", RoleNone, "lookup:4161"), false},
		"a predecessor":     {member("b", "r1", RoleVoter, "lookup:4161"), false},
	} {
		s := Status{Members: []Member{own, c.other}}
		if got := s.SharesHTTPAddress(own.ID); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
