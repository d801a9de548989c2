package concordat

import (
	"cmp"
	"context"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// enclosingKey is the key of the context in which the work of this service has entered another one.
type enclosingKey struct{ service any }

// enter runs the work in a part of this service, inside a part that has another database or none. It acts as a callee
// in the same process.
func (p *Participants[Tx]) enter(
	ctx context.Context, outer *joining.Part, access, endpoint string, work func(context.Context) error,
) error {
	const description = "a nested transaction"
	enclosing := p.enclosingContext(ctx)
	if local, exists := shared.Lookup(ctx, joining.LocalWorkContextKey{}).(interface{ service() any }); exists {
		ctx = context.WithValue(ctx, enclosingKey{local.service()}, ctx)
	}
	if enclosing != nil { // the part is running further up
		return outer.Blocks.Run(description, func() error { return work(p.returnTo(enclosing, ctx)) })
	}
	inner := caller{groups: p.groups, doubts: p.protocol.doubts, function: endpoint}.newPart(outer.XID, outer.Chain())
	if inner.Access = access; access != joining.ReadAccess && p.options.InstanceURL != "" {
		inner.Access = joining.WriteAccess // a further request could miss an independent write
	}
	err := outer.Blocks.Run(description, func() error {
		if err := outer.Enter(inner, p.replica); err != nil {
			return err
		}
		err := p.runPart(ctx, inner, func(ctx context.Context) error {
			err := work(ctx)
			inner.FindsNothing = err != nil && access == joining.ReadAccess // the handler may answer 404
			return err
		})
		shared.ResumePanic(ctx, p.options.Log, err)
		if inner.HasUnavailableCallee.Load() {
			outer.HasUnavailableCallee.Store(true)
		}
		if inner.FindsNothing {
			outer.NoteUndone(inner.WorkErr)
		} else if err != nil {
			return err
		}
		outer.Collect(inner.Collected()...)
		return nil
	})
	return cmp.Or(err, inner.WorkErr)
}

func (w *localWork[Tx]) service() any { return w.protocol }

// enclosingContext returns nil unless the work of this service has entered the part of ctx.
func (p *Participants[Tx]) enclosingContext(ctx context.Context) context.Context {
	enclosing, exists := shared.Lookup(ctx, enclosingKey{p.protocol}).(context.Context)
	if !exists || CurrentXID(ctx) != CurrentXID(enclosing) || p.protocol.localWorkOf(ctx) != nil {
		return nil
	}
	return enclosing
}

// returnTo gives ctx the part and the transaction of the enclosing context.
func (p *Participants[Tx]) returnTo(enclosing, ctx context.Context) context.Context {
	local := p.protocol.localWorkOf(enclosing)
	ctx = context.WithValue(joining.WithScope(ctx, joining.PartOf(enclosing)), joining.LocalWorkContextKey{}, local)
	ctx = context.WithValue(ctx, branchContextKey{}, local.branch)
	ctx = context.WithValue(ctx, adapters.PoolGuardKey{}, local.joined.guard)
	return context.WithValue(ctx, outermostKey{}, local.joined.isOutermost(enclosing))
}
