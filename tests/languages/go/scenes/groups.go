package main

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
)

var keptNodes sync.Map

type groupList []struct {
	Name         string
	Coordinators []string
}

func (l groupList) groups() (groups []concordat.Group) {
	for _, one := range l {
		urls := strings.Join(one.Coordinators, ",")
		groups = append(groups, concordat.Group{Name: one.Name, Coordinators: urls})
	}
	return groups
}

type groupsCall struct {
	clientCall
	Groups groupList
	Key    string
	Keys   []string
}

func callGroups(ctx context.Context, call groupsCall) (any, error) {
	options := concordat.ClientOptions{Deadline: milliseconds(call.DeadlineMS)}
	groups, err := concordat.NewGroups(call.Groups.groups(), options)
	if err != nil {
		return map[string]any{"result": "invalid", "error": err.Error()}, nil
	}
	result, err := call.performWith(ctx, groups)
	if failure := (*concordat.TransactionError)(nil); errors.As(err, &failure) {
		return outcome(failure.XID, nil, err), nil
	}
	return result, err
}

func (c groupsCall) performWith(ctx context.Context, groups *concordat.Groups) (any, error) {
	switch c.Method {
	case "owners":
		var owners []string
		for _, key := range c.Keys {
			owners = append(owners, groups.Owner(key))
		}
		return map[string]any{"owners": owners}, nil
	case "route":
		route, err := groups.Route(ctx, c.XID, c.Key)
		return map[string]any{"result": "routed", "xid": route.XID}, err
	case "transaction":
		answer := map[string]any{"result": "committed"}
		return answer, groups.Transaction(ctx, concordat.TransactionOptions{}, func(ctx context.Context) error {
			answer["xid"] = concordat.CurrentXID(ctx)
			return nil
		})
	case "find":
		route, err := groups.Find(ctx, c.XID, c.Key)
		if err != nil {
			return nil, err
		}
		status := must(route.Client.Status(ctx, route.XID))
		return map[string]any{"result": cmp.Or(status.Outcome, "undecided"), "xid": status.XID}, nil
	}
	return clientCall{}.describe(groups.Submit(ctx, c.XID, c.Key, c.Submission))
}

type nodeCall struct {
	concordattest.DevNodeOptions
	Keep bool
}

func runNode(ctx context.Context, call nodeCall) (any, error) {
	node, err := concordattest.StartDevNode(call.DevNodeOptions)
	if err != nil {
		return map[string]any{"error": err.Error()}, nil
	}
	if call.Keep {
		keptNodes.Store(node, true)
	} else {
		defer node.Stop()
	}
	_, err = node.Client.Status(ctx, "none")
	return map[string]any{"url": node.URL, "answers": errors.Is(err, concordat.ErrNotFound), "log": node.Log()}, nil
}
