package alerts

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/fsm/model"
)

const (
	statusFiring   = "firing"
	statusResolved = "resolved"

	maxString       = 1 << 10  // bytes that are kept of a string
	maxSortedLabels = 16 << 10 // larger labels are hashed as they were sent
)

// Detecting duplicate names would take memory for every name of an object.
var lenient = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

// document holds the fields of a payload that matter. After a syntax error, it holds those that came before it.
type document struct {
	titles [4]string // the fields of the recipes for Datadog, Sentry and PagerDuty, in order of preference

	sentry    struct{ action, installation string }
	pagerDuty struct{ eventType, incidentStatus string }

	status         string
	hasList        bool
	hasAlertStatus bool
	truncated      bool
	ignored        bool
	firing         newestAlerts
	resolved       newestAlerts
	withoutStatus  newestAlerts // they have the document's status, which may come after them

	// Reused for each alert.
	labels       []byte
	labelDecoder jsontext.Decoder
}

// isAlertmanager reports whether the payload has Alertmanager's webhook format, which Grafana sends too.
func (doc *document) isAlertmanager() bool {
	return doc.hasList && (isStatus(doc.status) || doc.hasAlertStatus)
}

// isRecovery reports whether the payload is Sentry's or PagerDuty's message about a problem that has ended.
func (doc *document) isRecovery() bool {
	if doc.sentry.installation != "" {
		return doc.sentry.action == statusResolved
	}
	event := doc.pagerDuty
	return event.eventType == "incident.resolved" ||
		strings.HasPrefix(event.eventType, "incident.") && event.incidentStatus == statusResolved
}

// isTestEvent reports whether the payload is from PagerDuty's button "Send Test Event".
func (doc *document) isTestEvent() bool { return doc.pagerDuty.eventType == "pagey.ping" }

func isStatus(s string) bool { return s == statusFiring || s == statusResolved }

func (doc *document) parse(d *jsontext.Decoder) error {
	err := readObject(d, func(name string) error {
		switch name {
		case "status":
			return readString(d, &doc.status)
		case "alerts":
			return doc.readAlerts(d)
		case "truncatedAlerts":
			if d.PeekKind() == '0' {
				count, err := d.ReadValue()
				doc.truncated = string(count) != "0"
				return err
			}
		case "title":
			return readString(d, &doc.titles[0])
		case "data":
			return readObject(d, func(name string) error {
				switch name {
				case "triggered_rule":
					return readString(d, &doc.titles[1])
				case "description_title":
					return readString(d, &doc.titles[2])
				}
				return d.SkipValue()
			})
		case "event":
			return doc.readPagerDutyEvent(d)
		case "action":
			return readString(d, &doc.sentry.action)
		case "installation":
			return readString(d, &doc.sentry.installation, "uuid")
		}
		return d.SkipValue()
	})
	if err != nil {
		return err
	}
	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return errors.New("data after the JSON value")
	}
	return nil
}

func (doc *document) readPagerDutyEvent(d *jsontext.Decoder) error {
	return readObject(d, func(name string) error {
		switch name {
		case "event_type":
			return readString(d, &doc.pagerDuty.eventType)
		case "data":
			return readObject(d, func(name string) error {
				switch name {
				case "title":
					return readString(d, &doc.titles[3])
				case "status":
					return readString(d, &doc.pagerDuty.incidentStatus)
				}
				return d.SkipValue()
			})
		}
		return d.SkipValue()
	})
}

func (doc *document) readAlerts(d *jsontext.Decoder) error {
	if d.PeekKind() != '[' {
		return d.SkipValue()
	}
	doc.hasList = true
	_, err := d.ReadToken()
	for err == nil && d.PeekKind() != ']' {
		err = doc.readAlert(d)
	}
	if err == nil {
		_, err = d.ReadToken()
	}
	return err
}

func (doc *document) readAlert(d *jsontext.Decoder) error {
	var status, startsAt, fingerprint string
	doc.labels = doc.labels[:0]
	err := readObject(d, func(name string) error {
		switch name {
		case "status":
			return readString(d, &status)
		case "startsAt":
			return readString(d, &startsAt)
		case "fingerprint":
			return readString(d, &fingerprint)
		case "labels":
			value, err := d.ReadValue()
			doc.labels = append(doc.labels[:0], value...)
			return err
		}
		return d.SkipValue()
	})
	doc.hasAlertStatus = doc.hasAlertStatus || isStatus(status)
	if err != nil {
		return err
	}
	if status == statusResolved {
		doc.resolved.add(model.Alert{AlertID: identify(startsAt, fingerprint, doc.labels)})
		return nil
	}
	name, datasourceProblem, err := doc.readLabels()
	alert := model.Alert{AlertID: identify(startsAt, fingerprint, doc.labels), Name: name}
	switch {
	case datasourceProblem:
		doc.ignored = true
	case status == "":
		doc.withoutStatus.add(alert)
	default:
		doc.firing.add(alert)
	}
	return err
}

// readLabels returns the current alert's name, and whether it is one that Grafana generates when a rule's query is empty or fails. The
// labels that Grafana adds distinguish those from a user's rule with the same name.
func (doc *document) readLabels() (alertName string, datasourceProblem bool, err error) {
	if len(doc.labels) == 0 {
		return "", false, nil
	}
	d, fromGrafana := &doc.labelDecoder, false
	d.Reset(bytes.NewBuffer(doc.labels), lenient...)
	err = readObject(d, func(name string) error {
		if name == "alertname" {
			return readString(d, &alertName)
		}
		fromGrafana = fromGrafana || name == "rulename" || name == "datasource_uid"
		return d.SkipValue()
	})
	return alertName, fromGrafana && (alertName == "DatasourceNoData" || alertName == "DatasourceError"), err
}

// identify returns the ID of an alert, or the zero ID if it has no start, or neither a fingerprint nor labels. Triggers store these IDs, so
// a change would make them fire again for alerts that they have received.
func identify(startsAt, fingerprint string, labels []byte) model.AlertID {
	if startsAt == "" {
		return model.AlertID{}
	}
	start, err := time.Parse(time.RFC3339, startsAt)
	if err != nil || start.UnixMilli() <= 0 {
		return model.AlertID{}
	}
	identity := []byte(fingerprint)
	switch {
	case fingerprint != "":
	case len(labels) > maxSortedLabels:
		identity = labels
	default:
		var decoded any
		if json.Unmarshal(labels, &decoded) != nil || decoded == nil {
			return model.AlertID{}
		}
		if identity, err = json.Marshal(decoded); err != nil { // Marshal sorts the keys
			return model.AlertID{}
		}
	}
	sum := sha256.Sum256(identity) // bounds the size of untrusted text
	return model.AlertID{Fingerprint: hex.EncodeToString(sum[:8]), StartsAt: start.UnixMilli()}
}

// readObject consumes one value. If it is an object, readField is called for each field, and must consume the field's value.
func readObject(d *jsontext.Decoder, readField func(name string) error) error {
	if d.PeekKind() != '{' {
		return d.SkipValue()
	}
	_, err := d.ReadToken()
	for err == nil && d.PeekKind() != '}' {
		var name jsontext.Token
		if name, err = d.ReadToken(); err == nil {
			err = readField(name.String())
		}
	}
	if err == nil {
		_, err = d.ReadToken()
	}
	return err
}

// readString consumes one value. If that has a string at the path of field names, its first maxString bytes are stored in into.
func readString(d *jsontext.Decoder, into *string, path ...string) error {
	if len(path) > 0 {
		return readObject(d, func(name string) error {
			if name == path[0] {
				return readString(d, into, path[1:]...)
			}
			return d.SkipValue()
		})
	}
	if d.PeekKind() != '"' {
		return d.SkipValue()
	}
	token, err := d.ReadToken()
	if err != nil {
		return err
	}
	if *into = token.String(); len(*into) > maxString {
		*into = strings.Clone((*into)[:maxString])
	}
	return nil
}
