package wire

import (
	"fmt"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// EncodeTemplate converts a stored plan template to a message.
func EncodeTemplate(r *fsm.TemplateRecord) (*hoistv1.Template, error) {
	t, fields := r.Template, &structpb.Struct{}
	if err := fields.UnmarshalJSON(t.Record()); err != nil {
		return nil, fmt.Errorf("template %s: %w", t.Key, err)
	}
	m := &hoistv1.Template{Key: t.Key, Description: t.Description, Default: t.Default, Plan: fields.GetFields()["plan"].GetStructValue(),
		Steps: StepTexts(t.Plan), Revision: r.Revision, UpdatedAt: millis(r.UpdatedAt), UpdatedBy: EncodeActor(r.UpdatedBy),
		ExpandedSteps: EncodeSteps(t.Plan.ExpandedSteps())}
	for _, metric := range t.Plan.Metrics() {
		m.Metrics = append(m.Metrics, metric.Name)
	}
	return m, nil
}
