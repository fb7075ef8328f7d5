package statistics

import "math"

// Arm counts the users of one variant. An event is the bad outcome; for a conversion metric it is a user who did not convert.
type Arm struct {
	People int64
	Events int64
}

// Block holds the users of both arms whose outcomes became final in one time range.
type Block struct {
	Control   Arm
	Treatment Arm
}

// Add returns the sum of both blocks.
func (b Block) Add(other Block) Block {
	return Block{
		Control:   Arm{b.Control.People + other.Control.People, b.Control.Events + other.Control.Events},
		Treatment: Arm{b.Treatment.People + other.Treatment.People, b.Treatment.Events + other.Treatment.Events},
	}
}

// Claim is a statement about the event rates of two arms. Evidence for it is evidence against its opposite, the null hypothesis.
type Claim struct {
	kind   claimKind
	margin float64
}

type claimKind int

const (
	harm claimKind = iota
	safe
	different
)

// Harm claims that the treatment's rate is higher than the control's by more than the margin, which may be 0.
func Harm(margin float64) Claim { return Claim{harm, margin} }

// Safe claims that the treatment's rate exceeds the control's by less than the margin. The margin must be positive, because no sample can
// prove that two rates are equal.
func Safe(margin float64) Claim { return Claim{safe, margin} }

// Different claims that the rates differ, in whichever direction.
func Different() Claim { return Claim{different, 0} }

// pseudoCount is the prior count of users with an event, and of users without one. With no data the estimated rate is one half.
const pseudoCount = 0.18

// Evidence returns the natural logarithm of the factor by which a block multiplies the evidence for a claim. before holds all earlier
// blocks. The block is compared with their prediction and never with itself, which makes the test valid at every look.
//
// While the claim is false, the product of all factors exceeds 1/alpha with a probability of at most alpha. See Turner, Ly and Grünwald,
// Journal of Statistical Planning and Inference 230 (2024).
func (c Claim) Evidence(before, block Block) float64 {
	a, b := estimate(before.Control), estimate(before.Treatment)
	if block.Control.People == 0 || block.Treatment.People == 0 || c.contradictedBy(a, b) {
		return 0
	}
	nullA, nullB := c.nearestNull(a, b, float64(block.Control.People), float64(block.Treatment.People))
	return likelihood(block.Control, a, nullA) + likelihood(block.Treatment, b, nullB)
}

func estimate(a Arm) float64 {
	return (float64(a.Events) + pseudoCount) / (float64(a.People) + 2*pseudoCount)
}

// contradictedBy reports whether the claim is false for these rates.
func (c Claim) contradictedBy(a, b float64) bool {
	switch c.kind {
	case harm:
		return b <= a+c.margin
	case safe:
		return b >= a+c.margin
	default:
		return false
	}
}

// nearestNull returns the rates in the null hypothesis that are closest to the estimates a and b.
func (c Claim) nearestNull(a, b, usersA, usersB float64) (float64, float64) {
	d := c.margin
	if d == 0 {
		pooled := (float64(usersA*a) + float64(usersB*b)) / (usersA + usersB)
		return pooled, pooled
	}
	// The boundary of the null hypothesis is the line b = a + d. The slope of the divergence increases along it and is 0 at the closest
	// point.
	low, high := math.Max(0, -d)+1e-12, math.Min(1, 1-d)-1e-12
	for range 60 {
		u := (low + high) / 2
		slope := usersA*(u-a)/(u*(1-u)) + usersB*(u+d-b)/((u+d)*(1-u-d))
		if slope < 0 {
			low = u
		} else {
			high = u
		}
	}
	u := (low + high) / 2
	return u, u + d
}

// likelihood returns the log likelihood ratio of rate to null for an arm.
func likelihood(a Arm, rate, null float64) float64 {
	events, others := float64(a.Events), float64(a.People-a.Events)
	return float64(events*math.Log(rate/null)) + float64(others*math.Log((1-rate)/(1-null)))
}

// PValue returns the always-valid p-value for the highest log evidence so far.
func PValue(evidence float64) float64 { return math.Min(1, math.Exp(-evidence)) }

// unit is the resolution of stored log evidence. Evidence is stored as an integer, rounded down, so that all servers compute the same sums.
const unit = 1e-6

// Store converts log evidence to its stored integer form.
func Store(evidence float64) int64 { return int64(math.Floor(evidence / unit)) }

// Load is the inverse of Store.
func Load(stored int64) float64 { return float64(stored) * unit }
