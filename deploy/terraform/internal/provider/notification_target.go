package provider

import (
	"context"
	"slices"

	"github.com/go-json-experiment/json/jsontext"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

var notificationFields = fieldsOf[hoistv1.NotificationSettings](map[string]trait{"format": required,
	"events": restricts, "environments": restricts, "owners": restricts})

var notificationTargetType = &objectType{
	name:        "notification_target",
	description: "A Slack, Teams or generic webhook that receives the events of a tenant.",
	fields: slices.Concat(notificationFields, fieldList{
		tenantField,
		{name: "key", traits: required | replaces, description: "Unique in the tenant."},
		{name: "url", traits: required | sensitive, description: "The URL of the webhook."},
		{name: "secret", traits: sensitive, description: "The signing secret. The format json requires it."},
		{name: "url_revision", typ: numberValue, traits: output | volatile, description: "The revision that set the URL."},
		{
			name:        "secret_revision",
			typ:         numberValue,
			traits:      output | volatile,
			description: "The revision that set the secret; 0 if there is none.",
		},
	}),
	identity:  []string{"tenant", "key"},
	canonical: canonicalTarget,
	read:      readTarget,
	put:       putTarget,
	remove:    removeTarget,
}

// unreadable stands in the state for a URL or secret that Terraform did not write. It differs from every configuration, so the next
// apply replaces or removes that value.
var unreadable = jsontext.Value(`"(set outside Terraform)"`)

func canonicalTarget(d, _ document) (document, error) {
	settings, err := decodeAs[hoistv1.NotificationSettings](notificationFields, d)
	if err != nil {
		return nil, err
	}
	out := notificationFields.decode(mustEncode(settings))
	for _, name := range []string{"key", "url", "secret"} {
		if d.text(name) != "" {
			out[name] = d[name]
		}
	}
	return out, nil
}

// targetDocument returns the readable part of a target.
func targetDocument(t *hoistv1.NotificationTarget) document {
	d := notificationFields.decode(mustEncode(t.GetSettings()))
	d["key"], d["url_revision"], d["secret_revision"] =
		mustEncode(t.GetKey()), mustEncode(t.GetUrlRevision()), mustEncode(t.GetSecretRevision())
	return d
}

// readTarget takes the write-only URL and secret from the state if the server still has the revisions that Terraform wrote.
func readTarget(ctx context.Context, a *api, declared document) (*snapshot, error) {
	got, err := a.notifications.Get(ctx, &hoistv1.GetNotificationTargetRequest{Key: declared.text("key"), Read: linearizable()})
	if err != nil {
		return nil, ignoreNotFound(err)
	}
	t := got.GetTarget()
	d := targetDocument(t)
	for _, name := range []string{"url", "secret"} {
		switch revision := name + "_revision"; {
		case string(d[revision]) == "0":
		case sameValue(d[revision], declared[revision]):
			d = d.with(name, declared[name])
		default:
			d[name] = unreadable
		}
	}
	return &snapshot{definition: d, revision: t.GetRevision(), memo: memo{Unknown: hasUnknownFields(t.GetSettings())}}, nil
}

func putTarget(ctx context.Context, a *api, w *write) error {
	settings, err := decodeAs[hoistv1.NotificationSettings](notificationFields, w.planned)
	if err != nil {
		return err
	}
	d := w.planned
	var done *hoistv1.NotificationTargetReceipt
	if w.current == nil {
		done, err = a.notifications.Create(ctx, &hoistv1.CreateNotificationTargetRequest{Key: d.text("key"), Settings: settings,
			Url: d.text("url"), Secret: d.text("secret"), Write: w.options()})
	} else {
		ifChanged := func(name string) *string {
			if sameValue(d[name], w.current.definition[name]) {
				return nil
			}
			return new(d.text(name))
		}
		done, err = a.notifications.Update(ctx, &hoistv1.UpdateNotificationTargetRequest{Key: d.text("key"), Settings: settings,
			Url: ifChanged("url"), Secret: ifChanged("secret"), Write: w.options()})
	}
	if err != nil {
		return err
	}
	w.record(done.GetReceipt())
	w.outputs = targetDocument(done.GetTarget()) // the revisions are 0 if it has changed again, which the next refresh reports as drift
	return nil
}

func removeTarget(ctx context.Context, a *api, w *write) error {
	done, err := a.notifications.Delete(ctx, &hoistv1.DeleteNotificationTargetRequest{Key: w.prior.text("key"), Write: w.options()})
	w.record(done.GetReceipt())
	return err
}
