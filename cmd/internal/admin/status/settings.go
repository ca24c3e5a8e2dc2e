package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/config"
)

// This file compares the settings that protect data: see config.Config.Protections.

// CompareSettings returns the settings in which nodes differ. m may be nil.
func CompareSettings(views *ClusterView, m *chain.Map) (out adminapi.HostSettings) {
	names := map[string]bool{}
	for id, v := range views.Nodes {
		if v.Protections == nil && id != views.Self {
			out.Unknown = append(out.Unknown, hostInMap(m, id))
		}
		for name := range v.Protections {
			names[name] = true
		}
	}
	slices.Sort(out.Unknown)
	out.Unknown = slices.Compact(out.Unknown)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if s := settingOf(name, views, m); len(s.Values) > 1 {
			out.Differences = append(out.Differences, s)
		}
	}
	return out
}

// settingOf groups the nodes that apply a setting by its value.
func settingOf(name string, views *ClusterView, m *chain.Map) adminapi.Setting {
	hosts := map[string][]string{}
	for id, v := range views.Nodes {
		if value, ok := v.Protections[name]; ok {
			hosts[value] = append(hosts[value], hostInMap(m, id))
		}
	}
	out := adminapi.Setting{Name: phrase.Printable(name, ""), Risk: config.RiskOfDifference(name)}
	for value, names := range hosts {
		slices.Sort(names)
		out.Values = append(out.Values, adminapi.SettingValue{Value: phrase.Printable(value, ""), Hosts: slices.Compact(names)})
	}
	slices.SortFunc(out.Values, func(a, b adminapi.SettingValue) int {
		return cmp.Or(cmp.Compare(len(b.Hosts), len(a.Hosts)), cmp.Compare(a.Hosts[0], b.Hosts[0]), cmp.Compare(a.Value, b.Value))
	})
	return out
}

// hostInMap returns the host of a node, or its id if the map lacks it.
func hostInMap(m *chain.Map, id chain.NodeID) string {
	if m == nil || m.Node(id) == nil {
		return NameInMap(m, id)
	}
	return m.Node(id).Host
}

// SettingValuesText names each host with its value.
func SettingValuesText(s adminapi.Setting) string {
	var parts []string
	for _, v := range s.Values {
		parts = append(parts, fmt.Sprintf("%s for %s", v.Value, strings.Join(v.Hosts, ", ")))
	}
	return strings.Join(parts, "; ")
}

// EncryptAllText describes whether the gateways encrypt all new objects. It claims nothing about those that have not responded.
func EncryptAllText(views *ClusterView, m *chain.Map) string {
	s, unknown := settingOf("encrypt-all", views, m), []string{}
	if m != nil && len(views.Nodes)+len(views.Errs) > 1 {
		for _, n := range m.Nodes {
			v := views.Nodes[n.ID]
			if n.Roles.HasAny(chain.RoleGateway) && (v == nil || v.Protections == nil) {
				unknown = append(unknown, n.Host)
			}
		}
	}
	if len(s.Values) == 1 && len(unknown) == 0 {
		return s.Values[0].Value + " for all gateways"
	}
	differs := len(s.Values) > 1
	if len(unknown) > 0 {
		s.Values = append(s.Values, adminapi.SettingValue{Value: "unknown", Hosts: unknown})
	}
	if differs {
		return SettingValuesText(s) + ": " + s.Risk
	}
	return SettingValuesText(s)
}
