package statistics

import "warren/node/management/request"

// Cluster has the numbers of the whole cluster.
type Cluster struct {
	own  Answer
	all  map[string]Answer // by node id
	past Answer            // has the samples of the summed series
	span *Range
}

// Cluster asks all nodes for their numbers.
func (s *Sampler) Cluster(c *request.Call, r *Range) *Cluster {
	all := s.node.History(c.R.Context(), r.query())
	return &Cluster{own: all[c.Cluster().NodeID], all: all, past: Answer{Samples: s.sums(r.query())}, span: r}
}

// value returns the present value of a series, its rate, and a function that gives its samples.
func (s *Cluster) value(of series) (now uint64, rate float64, at func(i int) uint64) {
	if !of.summed() {
		return s.own.value(of), s.own.rate(of), func(i int) uint64 { return s.own.sample(of, i) }
	}
	for _, a := range s.all {
		now += a.value(of)
		rate += a.rate(of)
	}
	return now, rate, func(i int) uint64 { return s.past.sample(of, i) }
}

func (a *Answer) value(of series) uint64 {
	if int(of) >= len(a.Now) {
		return 0
	}
	return a.Now[of]
}

func (a *Answer) rate(of series) float64 {
	if int(of) >= len(a.Rates) {
		return 0
	}
	return a.Rates[of]
}

// sample returns a number at a time, 0 before the node started.
func (a *Answer) sample(of series, i int) uint64 {
	if i >= len(a.Samples) || int(of) >= len(a.Samples[i]) {
		return 0
	}
	return a.Samples[i][of]
}

// object returns some series with details, starting with first.
func (s *Cluster) object(first series, names []string) object {
	o := object{}
	for i, name := range names {
		now, rate, at := s.value(first + series(i))
		o[name], o[name+"_details"] = now, s.span.details(rate, at)
	}
	return o
}

// Messages returns the message_stats of the cluster.
func (s *Cluster) Messages() object {
	o := s.object(0, messageCounts[:])
	sum, rate := uint64(0), 0.0
	var parts []func(int) uint64
	for i, name := range messageCounts {
		if !IsDelivering(name) {
			continue
		}
		now, r, at := s.value(series(i))
		sum += now
		rate += r
		parts = append(parts, at)
	}
	o["deliver_get"] = sum
	o["deliver_get_details"] = s.span.details(rate, func(i int) (all uint64) {
		for _, at := range parts {
			all += at(i)
		}
		return all
	})
	return o
}

// Churn returns the churn_rates: what was opened, closed, declared and deleted.
func (s *Cluster) Churn() request.Object { return s.object(seriesChurn, churnCounts[:]) }

// Lengths returns how many messages there are.
func (s *Cluster) Lengths() request.Object { return s.object(seriesQueues, queueTotals[:]) }

// AddNode adds the details of what a node uses, if the node has answered.
func (s *Cluster) AddNode(o request.Object, id string) {
	a, ok := s.all[id]
	if !ok {
		return
	}
	for i, name := range nodeGauges {
		of := seriesNode + series(i)
		o[name+detailsEnd] = s.span.details(a.rate(of), func(k int) uint64 { return a.sample(of, k) })
	}
}
