package server

import (
	"context"
	"math"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// simulationSlot limits the planner to one core, because every viewer may call it.
var simulationSlot = make(chan struct{}, 1)

// Plan computes the sample size, or the minimum detectable effect, for each of the three test designs.
func (experimentAnalyzer) Plan(ctx context.Context, r *hoistv1.PlanExperimentRequest) (*hoistv1.PlanExperimentResponse, error) {
	switch {
	case r.GetTreatments() < 1 || r.GetTreatments() > 9:
		return nil, invalidPlan("invalid number of treatments: expected 1 to 9")
	case len(r.GetWeights()) > 0 && len(r.GetWeights()) != int(r.GetTreatments())+1:
		return nil, invalidPlan("invalid weights: expected one for the control and one for each treatment")
	case (r.GetChange() == 0) == (r.GetDays() == 0) || r.GetDays() != 0 && r.GetUsersPerDay() == 0:
		return nil, invalidPlan("specify either a change other than 0, or days and users per day")
	}
	select {
	case simulationSlot <- struct{}{}:
		defer func() { <-simulationSlot }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	q := experiment.SampleSizeInput{
		Rate:        r.GetRate() / 100,
		Change:      r.GetChange() / 100,
		Treatments:  int(r.GetTreatments()),
		Mean:        r.GetMean(),
		StdDev:      r.GetStddev(),
		Cap:         r.GetCap(),
		Correlation: r.GetCorrelation(),
		UsersPerDay: r.GetUsersPerDay(),
	}
	if weights := r.GetWeights(); len(weights) > 0 {
		var err error
		if q, err = q.WithWeights(weights); err != nil {
			return nil, invalidPlan(err.Error())
		}
	}
	var sizes [3]*hoistv1.ExperimentSize
	for design := range sizes {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		q.Tuned, q.PlannedEnd = design >= 1, design == 2
		size, err := simulateSize(q, r)
		if err != nil {
			return nil, invalidPlan(err.Error())
		}
		sizes[design] = size
	}
	return &hoistv1.PlanExperimentResponse{Sequential: sizes[0], Tuned: sizes[1], PlannedEnd: sizes[2]}, nil
}

// simulateSize finds the sample size for the request's change, or the change for its duration.
func simulateSize(q experiment.SampleSizeInput, r *hoistv1.PlanExperimentRequest) (*hoistv1.ExperimentSize, error) {
	variants := int64(q.Treatments + 1)
	if r.GetDays() == 0 {
		perVariant, err := q.UsersPerVariant()
		return &hoistv1.ExperimentSize{Users: clampCounts(perVariant * variants)[0], Change: r.GetChange()}, err
	}
	perVariant := r.GetDays() * q.UsersPerDay / float64(variants)
	change, err := q.SmallestChange(perVariant)
	return &hoistv1.ExperimentSize{Users: clampCounts(int64(perVariant) * variants)[0], Change: math.Ceil(1000*change) / 10}, err
}

func invalidPlan(detail string) error {
	return &model.Error{Kind: model.KindInvalid, Op: "plan experiment", Detail: detail}
}
