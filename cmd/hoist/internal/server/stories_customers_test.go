package server

import (
	"strings"
	"time"
)

// This file has the steps of a story that concern single customers, and their checks.

// customerExpectation holds the planned times of a customer, whose number is its index in story.customers.
type customerExpectation struct {
	start    time.Time // when the customer must join the segment; zero if that is not promised
	end      time.Time // when the customer must lose the segment or the target; zero for never
	targetOf string    // the flag that targets the customer; empty for a member of the segment
}

// addCustomer adds a new customer to the segment: now, later, or until a date.
func (s *story) addCustomer(string) {
	c, args := &customerExpectation{}, []string{"segment", "add", "pilot", customerKey(len(s.customers))}
	switch s.random.IntN(4) {
	case 0:
	case 1:
		c.end = s.pickStart()
		args = append(args, "--until", formatTime(c.end))
	default:
		c.start = s.pickStart()
		args = append(args, "--start-at", formatTime(c.start))
	}
	if !s.write(s.ann, args...).isDone {
		return
	}
	s.customers = append(s.customers, c)
	if !s.isQuiet(searchFlag) || !s.isQuiet(exportFlag) { // their plans can be stops
		s.withdrawCustomerStarts()
	}
}

// targetCustomer gives a new customer a trial of a flag.
func (s *story) targetCustomer(flag string) {
	c := &customerExpectation{end: s.pickStart(), targetOf: flag}
	s.noteUnrelatedEdit(flag)
	if s.write(s.ann, "flag", "target", flag, featureOf(flag), customerKey(len(s.customers)), "--until", formatTime(c.end)).isDone {
		s.customers, s.flags[flag].hasTarget = append(s.customers, c), true
	}
}

// removeCustomers removes one of several members from the segment, which is daily work, or all of them, which can be a stop.
func (s *story) removeCustomers(flag string) {
	var members []string
	for customer, rule := range s.served.flags[flag].ruleOf {
		if rule == "pilot" {
			members = append(members, customerKey(customer))
		}
	}
	switch before := s.served; {
	case len(members) == 0:
	case len(members) > 1 && s.random.IntN(3) == 0:
		s.write(s.bob, "segment", "remove", "pilot", members[0])
	default:
		s.withdrawPromises(searchFlag)
		s.withdrawPromises(exportFlag)
		s.write(s.bob, append([]string{"segment", "remove", "pilot", "--comment", "incident"}, members...)...)
		for _, flag := range segmentFlags {
			if before.flags[flag].countUsers() > 0 && s.served.flags[flag].countUsers() == 0 {
				s.holdWaitingPlans(flag, 0)
			}
		}
	}
}

func (s *story) withdrawCustomerStarts() {
	for _, c := range s.customers {
		c.start = time.Time{}
	}
}

func (s *story) checkCustomers() {
	hasPassed := func(at time.Time) bool { return !at.IsZero() && time.Now().After(at) }
	for customer, c := range s.customers {
		for _, flag := range splitFlags {
			rule := s.served.flags[flag].ruleOf[customer]
			if hasPassed(c.end) && (rule == "pilot" || flag == c.targetOf && strings.HasPrefix(rule, "target")) {
				s.breakRule(endsRun, "%s keeps %s", customerKey(customer), flag)
			}
		}
		if !hasPassed(c.start) || s.isFrozen() {
			continue
		}
		for _, flag := range segmentFlags {
			if !s.isMasked(flag) && s.served.flags[flag].ruleOf[customer] != "pilot" {
				s.breakRule(sharedPlansRun, "%s lacks %s", customerKey(customer), flag)
			}
		}
		c.start = time.Time{}
	}
}
