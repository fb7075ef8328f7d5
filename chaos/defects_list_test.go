package chaos_test

import (
	"slices"

	"github.com/hoistflags/hoist/chaos"
)

// allDefects are all that are planted.
func allDefects() []defect {
	return slices.Concat(writeDefects(), readDefects(), rolloutDefects(), guardDefects(),
		diskDefects(), recoveryDefects(), regressionDefects(), pathDefects(),
		guardedWriteDefects(), positionDefects(), closedLoopDefects())
}

func writeDefects() []defect {
	return []defect{
		{name: "late-controller", symptom: "a controller of an earlier term is obeyed",
			folder: "fsm", edits: []sourceEdit{{`p.ControllerTerm != e.Term`, `p.ControllerTerm != e.Term && !PLANTED`}},
			scenario: "late controller", invariants: []int{chaos.OneController}},
		{name: "early-acknowledgement", symptom: "writes are acknowledged before they are committed",
			folder: "cluster", edits: []sourceEdit{
				{`future := pr.node.raft().Apply(data, timeout)`, `future := pr.node.raft().Apply(data, timeout)
				if PLANTED {
					soon := pr.node.raft().LastIndex() + 1
					pr.appends.release(len(data))
					return attempt{receipt: fsm.Receipt{Epoch: pr.node.cfg.Store.State().Epoch(), Revision: soon, Object: soon, Changed: true}}
				}`},
			},
			scenario: "write to an isolated leader", invariants: []int{chaos.Durable, chaos.ResponsesMatchLog}},
		{name: "requests-forgotten", symptom: "request ids are not remembered",
			folder: "fsm", edits: []sourceEdit{{`if p.RequestID == "" {
		return Outcome{}, false`, `if p.RequestID == "" || PLANTED {
		return Outcome{}, false`}},
			scenario: "retry", invariants: []int{chaos.Idempotent, chaos.ResponsesMatchLog}},
		{name: "batch-from-old-revision", symptom: "batches ignore the expected revision",
			folder: "fsm", edits: []sourceEdit{
				{`if inner := nestedCommands(d.state, c); len(inner) == 1 {`, `if _, batch := c.(Batch); batch && PLANTED {
					return nil
				}
				if inner := nestedCommands(d.state, c); len(inner) == 1 {`},
			},
			scenario: "batch from an old revision", invariants: []int{chaos.ResponsesMatchLog}},
		{name: "order-of-a-map", symptom: "the result depends on map iteration order",
			folder: "fsm", edits: []sourceEdit{{`r.deferredEdit = r.deferrableEdit()`, `if PLANTED {
					unordered := map[int]*itemEdit{}
					for i, t := range r.changedEdits {
						unordered[i] = t
					}
					r.changedEdits = nil
					for _, t := range unordered {
						r.changedEdits = append(r.changedEdits, t)
					}
				}
				r.deferredEdit = r.deferrableEdit()`}},
			scenario: "batches of many flags", invariants: []int{chaos.EqualHashes}},
		{name: "clock-read-in-apply", symptom: "the state machine reads the clock",
			folder: "fsm", edits: []sourceEdit{{`s.now = max(s.now, p.At)`, `s.now = max(s.now, p.At)
				if PLANTED {
					s.now = max(s.now, plantedClock())
				}`}},
			scenario: "a write under slow lines", invariants: []int{chaos.EqualHashes}},
		{name: "no-audit-row", symptom: "a kill leaves no audit event",
			folder: "fsm", edits: []sourceEdit{
				{`func (r editRecorder) audit(t *itemEdit, verb string, before, after *item, reason string) {`,
					`func (r editRecorder) audit(t *itemEdit, verb string, before, after *item, reason string) {
				if PLANTED && verb == verbKill {
					return
				}`},
				skipStatement("d.recorder().attachOverrideChanges(c)"),
			},
			scenario: "kill switch", invariants: []int{chaos.ResponsesMatchLog}},
		{
			name:    "promotion-in-part",
			symptom: "a promotion leaves its last item behind",
			folder:  "fsm",
			edits: []sourceEdit{{`image, err := ct.promoteItem(p, &p.steps[i])`, `if PLANTED && i > 0 && i == len(p.steps)-1 {
					break
				}
				image, err := ct.promoteItem(p, &p.steps[i])`}},
			scenario:   "a promotion of three flags",
			invariants: []int{chaos.AtomicPromotions},
		},
		{
			name:    "rollback-in-part",
			symptom: "the rollback of a promotion reverts only one item",
			folder:  "fsm",
			edits: []sourceEdit{{`if err := ct.restoreImage(&c.detail.images[i]); err != nil {`, `if PLANTED && i > 0 {
					break
				}
				if err := ct.restoreImage(&c.detail.images[i]); err != nil {`}},
			scenario:   "a promotion and its rollback",
			invariants: []int{chaos.AtomicPromotions},
		},
	}
}

func readDefects() []defect {
	return []defect{
		{name: "change-missed", symptom: "a resumed stream misses one change",
			folder: "transport", edits: []sourceEdit{{`d, ok := f.difference(s, from)`, `d, ok := f.difference(s, from)
				if PLANTED {
					d, ok = f.difference(s, from+1)
					d.From = from
				}`}},
			scenario: "resume after one change", invariants: []int{chaos.StreamedState}},
		{name: "read-without-quorum", symptom: "reads are not confirmed by a quorum",
			folder: "cluster", edits: []sourceEdit{
				{`func (b *readBatch) confirm(ctx context.Context) (index uint64, epoch string, err error) {`,
					`func (b *readBatch) confirm(ctx context.Context) (index uint64, epoch string, err error) {
				if PLANTED {
					return b.node.raft().CommitIndex(), "", nil
				}`},
			},
			scenario: "linearizable read on an isolated follower", invariants: []int{chaos.Linearizable}},
		{name: "read-before-first-commit", symptom: "a leader reads before it knows what was committed",
			folder: "cluster", edits: []sourceEdit{
				{`if err := t.node.proposeSystem(ctx, command, l.clock.now()); err != nil {`, `if PLANTED {
					t.node.runBackground(func() { _ = t.node.proposeSystem(t.node.ctx, command, l.clock.now()) })
					return l, nil
				}
				if err := t.node.proposeSystem(ctx, command, l.clock.now()); err != nil {`},
			},
			scenario: "read at an election", invariants: []int{chaos.Linearizable}},
		{name: "silent-restore", symptom: "subscribers are not told of a restored state",
			folder: "fsm", edits: []sourceEdit{{`s.publish(s.State(), state)
	return nil`, `if PLANTED {
					s.current.Store(&publishedState{state: state, replaced: s.current.Load().replaced})
					return nil
				}
				s.publish(s.State(), state)
	return nil`}},
			scenario: "stream over an installed snapshot", invariants: []int{chaos.StreamedState}},
		{name: "served-forgotten", symptom: "a node forgets at boot what it had served",
			folder: "cluster", edits: []sourceEdit{{`s.progress.saved = p.Index`, `if PLANTED {
					p.Index = 0
				}
				s.progress.saved = p.Index`}},
			scenario: "restart without quorum", invariants: []int{chaos.MonotonicReads}},
		{name: "snapshot-without-requests", symptom: "snapshots leave out the request table",
			folder: "fsm", edits: []sourceEdit{
				{`for _, key := range s.requests.order {
		r, _ := s.requests.get(key)
		w.`, `for _, key := range s.requests.order {
					if PLANTED {
						break
					}
		r, _ := s.requests.get(key)
		w.`},
				{`func requestLeaf(key string, r *requestRow) hashSum {`, `func requestLeaf(key string, r *requestRow) hashSum {
					if PLANTED {
						return hashSum{}
					}`}},
			scenario: "retry at a node that was sent a snapshot", invariants: []int{
				chaos.Idempotent, chaos.ResponsesMatchLog, chaos.EqualHashes,
			}},
		{name: "old-message-counts-as-new", symptom: "an old message from the leader counts as proof of freshness",
			folder: "cluster", edits: []sourceEdit{{`f.term, f.last = term, now`, `f.term, f.last = term, now
				if PLANTED {
					f.trustsMessages.Store(true)
				}`}},
			test: "TestFreshness_AgeCountsFromLastProof"},
		{name: "write-before-sync", symptom: "a write counts before it is on disk",
			folder: "cluster", edits: []sourceEdit{
				{`func (l *GuardedLog) StoreLogs(logs []*raft.Log) error {`, `func (l *GuardedLog) StoreLogs(logs []*raft.Log) error {
				if PLANTED {
					go func() { _ = l.LogStore.StoreLogs(logs) }()
					return nil
				}`},
			},
			scenario: "power failure", invariants: []int{chaos.Durable}},
	}
}

func rolloutDefects() []defect {
	return []defect{
		{name: "abort-keeps-revision", symptom: "an abort leaves the revision of its rollout",
			folder: "fsm", edits: []sourceEdit{{`r.UpdatedAt, r.Revision = t.now, t.index`, `r.UpdatedAt = t.now
				if !PLANTED || r.Phase != model.PhaseAborted {
					r.Revision = t.index
				}`}},
			scenario: "abort", invariants: []int{chaos.AbortIsFinal}},
		{name: "own-clock-believed", symptom: "a new leader believes its own clock",
			folder: "cluster", edits: []sourceEdit{
				{`at, offset, known := t.node.peers.majorityTime()`, `at, offset, known := t.node.peers.majorityTime()
				if PLANTED {
					at, offset = at.Add(-offset), 0
				}`},
			},
			scenario: "failover to a wrong clock", invariants: []int{chaos.FullHolds}},
		{name: "allocated-anew", symptom: "raising a weight reassigns users",
			folder: "fsm", edits: []sourceEdit{
				{`return evaluator.Serve{Label: b.label, Split: &evaluator.Split{By: b.attribute`, `if PLANTED && weight > All/2 {
					old = evaluator.Reallocate(nil, []evaluator.Weight{{Variant: b.stable, Weight: int(All / 2)}, {Variant: b.candidate, Weight: int(All / 2)}})
				}
				return evaluator.Serve{Label: b.label, Split: &evaluator.Split{By: b.attribute`},
			},
			scenario: "ladder over a half", invariants: []int{chaos.StickyVariants}},
		{name: "abort-keeps-override", symptom: "an abort leaves what the rollout serves",
			folder: "fsm", edits: []sourceEdit{
				{`if !r.Phase.Live() && !r.Previewed {`, `if PLANTED && r.Phase == PhaseAborted && !r.Previewed {
					return list
				}
				if !r.Phase.Live() && !r.Previewed {`},
			},
			scenario: "abort in the middle", invariants: []int{chaos.AbortIsFinal}},
		{name: "data-ends-pause", symptom: "data that comes back ends a pause",
			folder: "fsm", edits: []sourceEdit{{`func (t *Transition) endNoDataWait() {`, `func (t *Transition) endNoDataWait() {
				if PLANTED {
					t.releaseWaits()
				}`}},
			scenario: "a pause and a gap", invariants: []int{chaos.PausesLast}},
		{name: "disabled-flag-goes-on", symptom: "a rollout advances while no user can get its candidate",
			folder: "fsm", edits: []sourceEdit{{`func (d rolloutDraft) updateVisibility() {`, `func (d rolloutDraft) updateVisibility() {
				if PLANTED {
					return
				}`}},
			scenario: "a disabled flag", invariants: []int{chaos.DisabledWaits}},
		{name: "two-rollouts-one-place", symptom: "two rollouts control the same part of a flag",
			folder: "fsm", edits: []sourceEdit{
				{`func (d *draft) checkTargetFreeFor(c Command, flag, rolloutTarget, owner string) error {`,
					`func (d *draft) checkTargetFreeFor(c Command, flag, rolloutTarget, owner string) error {
				if PLANTED {
					return nil
				}`},
			},
			scenario: "two rollouts", invariants: []int{chaos.OneController}},
	}
}

// guardDefects let a guard pass without evidence.
func guardDefects() []defect {
	return []defect{
		{name: "guard-ignores-nan", symptom: "a condition that compares NaN passes",
			folder: "rollout", edits: []sourceEdit{{`if seen.first == "" ||`, `if PLANTED || seen.first == "" ||`}},
			test: "TestCondition_MissingValueIsNoData"},
		{name: "guard-empty-burn-window", symptom: "a burn rate passes without recent requests",
			folder: "rollout", edits: []sourceEdit{{`case r.empty != "":`, `case r.empty != "" && !PLANTED:`}},
			test: "TestBurnRate_EmptyWindowIsNoData"},
		{name: "guard-stale-evidence", symptom: "a hold ends while its provider is down",
			folder: "rollout", edits: []sourceEdit{
				{`c.gates.Version < stateversion.FreshEvidence`, `c.gates.Version < stateversion.FreshEvidence || PLANTED`},
			},
			test: "TestDecide_HoldNeedsEvidenceUntilItsEnd"},
		{name: "guard-earlier-weight", symptom: "a success at an earlier weight counts for the next",
			folder: "rollout", edits: []sourceEdit{skipStatement(`s.dropOutdated()`)},
			test: "TestController_DropsSuccessFromBeforeRaise"},
		{name: "guard-haproxy-abort", symptom: "a request that HAProxy's client gave up on is a success",
			folder: "internal/proxy", edits: []sourceEdit{{`streaming := excess(`, `if PLANTED {
					abandoned = 0
				}
				streaming := excess(`}},
			test: "TestHAProxyStats_CountsRequestsWithoutResponse"},
		{name: "guard-envoy-abort", symptom: "a request that Envoy's client gave up on is not counted",
			folder: "internal/proxy", edits: []sourceEdit{skipStatement(`abandoned = min(missing, before.suspect)`)},
			test: "TestLoad_CountsRequestsWithoutResult"},
		{name: "guard-ignores-backlog", symptom: "requests that hang do not block a traffic metric",
			folder: "internal/proxy", edits: []sourceEdit{{`if last <= first+`, `if PLANTED || last <= first+`}},
			test: "TestWindow_ReportsMissingRequests"},
		{name: "guard-envoy-no-host", symptom: "a target without a healthy host passes on its earlier requests",
			folder: "internal/proxy", edits: []sourceEdit{{`Undercounts: true}`, `Undercounts: !PLANTED}`}},
			test: "TestClients_EnvoyUndercounts"},
	}
}

// skipStatement is the edit that leaves a statement out.
func skipStatement(statement string) sourceEdit {
	return sourceEdit{statement, "if !PLANTED {\n" + statement + "\n}"}
}

// forceFalse is the edit that makes the beginning of a condition false, and always the one that makes it true.
func forceFalse(condition string) sourceEdit {
	return sourceEdit{condition, "!PLANTED && " + condition}
}
func forceTrue(condition string) sourceEdit { return sourceEdit{condition, "PLANTED || " + condition} }

func diskDefects() []defect {
	const (
		hangs   = "TestDisk_HangFailsNodeAndTriggersFailover"
		fails   = "TestDisk_FailingLeaderIsReplaced"
		fillsUp = "TestDiskFull_LeaderTransfersLeadership"
		noSpace = "TestDiskFull_WaitsForSpaceToWriteVote"
		rejects = "TestDiskFull_RejectsWritesWhenAllVotersAreFull"
	)
	return []defect{
		{
			name: "hanging-disk-unseen", symptom: "a write that hangs neither ends the process nor isolates it",
			folder: "cluster", edits: []sourceEdit{skipStatement("w.onTimeout()")}, test: hangs,
		},
		{
			name:    "hanging-disk-leads-on",
			symptom: "a node with a hanging disk sends heartbeats until it has ended",
			folder:  "cluster",
			edits: []sourceEdit{
				{"hangAfter),\n\t\t})\n\t\tl.Isolate()", "hangAfter),\n\t\t})\nif !PLANTED {\nl.Isolate()\n}"},
			},
			test: hangs,
		},
		{
			name: "failing-disk-unseen", symptom: "a second failed write within a minute ends nothing", folder: "cluster",
			edits: []sourceEdit{{"if again {", "if again && !PLANTED {"}}, test: fails,
		},
		{name: "failing-vote-reaches-raft", symptom: "the error of a term or a vote reaches raft", folder: "cluster",
			edits: []sourceEdit{forceTrue("err == nil || l.End == nil || errors.Is(err, errStoreClosed)")}, test: fails},
		{
			name: "no-threshold", symptom: "free space is not compared with the thresholds", folder: "cluster",
			edits: []sourceEdit{forceFalse("!was && usable < full:")}, test: fillsUp,
		},
		{
			name: "full-disk-leads-on", symptom: "a leader with a full disk keeps leading", folder: "cluster",
			edits: []sourceEdit{skipStatement("m.node.spawn(m.yieldLeadership)")}, test: fillsUp,
		},
		{
			name: "no-ballast", symptom: "no space is reserved for recovery", folder: "cluster",
			edits: []sourceEdit{forceFalse("missing > 0 && usable >= full+full/10 {")}, test: fillsUp,
		},
		{
			name: "full-for-ever", symptom: "a disk that has space again still counts as full", folder: "cluster",
			edits: []sourceEdit{forceFalse("was && usable >= full+full/10:")}, test: rejects,
		},
		{name: "full-disk-takes-writes", symptom: "a leader with a full disk takes writes", folder: "cluster",
			edits: []sourceEdit{
				{"if !m.full.Load() {\n\t\treturn attempt{}, true", "if PLANTED || !m.full.Load() {\n\t\treturn attempt{}, true"},
			}, test: rejects},
		{name: "ballast-kept", symptom: "the reserved space is not given up when a write finds no space", folder: "cluster",
			edits: []sourceEdit{forceTrue("m.node.stores.DiskSpace.Ballast() == 0 {")}, test: noSpace},
		{name: "vote-not-waited-for", symptom: "a vote that finds no space is an error like any other", folder: "cluster",
			edits: []sourceEdit{forceFalse("op == opSet && IsFull(err) && !l.isClosed()")}, test: noSpace},
		{
			name: "log-not-shortened", symptom: "a node with a full disk keeps its long log",
			folder: "cluster", edits: []sourceEdit{forceFalse("!m.compacted {")},
			test: "TestDiskFull_CompactsLog",
		},
	}
}

func recoveryDefects() []defect {
	const (
		addresses = "TestMembership_RecoversWhenAllAddressesChange"
		parted    = "TestFollower_RestartsRaftAfterLogDivergence"
		removed   = "TestRemove_ServerExitsAndCannotRestart"
		comesBack = "TestQuarantine_NodeRejoinsAsNewServer"
		alone     = "TestQuarantine_SkippedWithoutPeers"
	)
	return []defect{
		{
			name: "old-addresses-dialled", symptom: "servers are dialled where the configuration says, whatever gossip knows",
			folder: "cluster",
			edits: []sourceEdit{
				{`a := m.node.gossip.peerAddress(id); a != ""`, `a := m.node.gossip.peerAddress(id); a != "" && !PLANTED`},
			}, test: addresses,
		},
		{name: "old-addresses-kept", symptom: "new addresses do not get into the configuration", folder: "cluster",
			edits: []sourceEdit{forceFalse("address != string(s.Address) && (r.healthy(now)")}, test: addresses},
		{name: "members-forgotten", symptom: "a node does not persist its known peers", folder: "cluster",
			edits: []sourceEdit{
				{"return j.node.stores.Files.WriteFile(seedsFile, data)",
					"if PLANTED {\nreturn nil\n}\nreturn j.node.stores.Files.WriteFile(seedsFile, data)"},
			},
			test: "TestJoin_UsesSavedSeedsAfterRestart"},
		{name: "parted-log-unseen", symptom: "a follower keeps running although its log lacks entries that Raft expects", folder: "cluster",
			edits: []sourceEdit{
				{"func (rr *raftRunner) aheadOfLog() bool {", "func (rr *raftRunner) aheadOfLog() bool {\nif PLANTED {\nreturn false\n}"},
			}, test: parted},
		{name: "parted-log-seen-late", symptom: "such a follower is not looked for when it took a snapshot", folder: "cluster",
			edits: []sourceEdit{
				{
					"rr.node.transport.Installed = func() {",
					"rr.node.transport.Installed = func() {\nif PLANTED {\nreturn\n}",
				},
			}, test: parted},
		{
			name: "parted-log-not-looked-for", symptom: "such a follower is not looked for once a second", folder: "cluster",
			edits: []sourceEdit{skipStatement("pr.node.runner.checkAhead()")},
			test:  "TestFollower_RestartsRaftAfterTruncationWithoutAppend",
		},
		{name: "corrupt-data-kept", symptom: "corrupt data is an error at start and nothing more", folder: "cluster",
			edits: []sourceEdit{forceTrue(`!errors.As(err, &corrupt) || s.cfg.DataDir == ""`)}, test: comesBack},
		{name: "log-gap-unseen", symptom: "a log with a gap after the snapshot is served", folder: "cluster",
			edits: []sourceEdit{
				forceFalse("first > from:"),
				{
					"entry := new(raft.Log)\n\t\tif err := log.GetLog(i, entry)",
					"if first, _ := log.FirstIndex(); PLANTED && i < first {\ncontinue\n}\nentry := new(raft.Log)\n\t\tif err := log.GetLog(i, entry)",
				},
			},
			test: comesBack},
		{name: "lost-end-unseen", symptom: "a log that ends before the applied index is accepted as complete", folder: "cluster",
			edits: []sourceEdit{
				forceFalse("upTo >= from && last < upTo:"),
				{
					"entry := new(raft.Log)\n\t\tif err := log.GetLog(i, entry)",
					"if last, _ := log.LastIndex(); PLANTED && i > last {\nbreak\n}\nentry := new(raft.Log)\n\t\tif err := log.GetLog(i, entry)",
				},
			},
			test: "TestQuarantine_DetectsLostLogTail"},
		{name: "interrupted-quarantine", symptom: "a quarantine that a crash interrupted is not finished", folder: "cluster",
			edits: []sourceEdit{{"if q.Moved {", "if q.Moved || PLANTED {"}}, test: "TestQuarantine_ResumesAfterCrash"},
		{name: "corrupt-founds-cluster", symptom: "a node whose data was put aside founds a cluster with others like it", folder: "cluster",
			edits: []sourceEdit{skipStatement("j.node.cfg.BootstrapExpect = 0")},
			test:  "TestQuarantine_WaitsForQuorumInsteadOfBootstrapping"},
		{name: "quarantine-without-others", symptom: "a node without known peers moves its data aside", folder: "cluster",
			edits: []sourceEdit{forceFalse("len(seeds) == 0 && len(j.node.cfg.Join) == 0")}, test: alone},
		{
			name: "lost-log-unseen", symptom: "a directory whose log is gone gets an empty one, under the id that may have voted",
			folder: "cluster",
			edits: []sourceEdit{forceFalse(`errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return &CorruptError`)}, test: alone,
		},
		{
			name: "removed-not-told", symptom: "a removed server is not told by the leader", folder: "cluster",
			edits: []sourceEdit{skipStatement("m.stopRemoved(s)")}, test: removed,
		},
		{name: "removal-forgotten", symptom: "a removed server does not remember it over a restart", folder: "cluster",
			edits: []sourceEdit{{"files.WriteFile(removedFile,", "files.WriteFile(removedFile+plantedSuffix(PLANTED),"}}, test: removed},
	}
}

// regressionDefects were in the program until the simulator found them.
func regressionDefects() []defect {
	return []defect{
		{
			name: "gone-follower-panics", symptom: "a follower whose connection broke while a frame was sent makes the server panic",
			folder: "transport",
			edits: []sourceEdit{
				{
					"func (u Unfailing) Write(b []byte) (int, error) {",
					"func (u Unfailing) Write(b []byte) (int, error) {\nif PLANTED {\nreturn u.ResponseWriter.Write(b)\n}",
				},
			},
			test: "TestFollow_DisconnectedSubscriberDoesNotPanic",
		},
		{
			name:    "heartbeat-beside-the-loop",
			symptom: "a leader that slept through an election writes its next entry under the term of the new one", folder: "cluster",
			edits: []sourceEdit{
				{
					"func (t *Transport) SetHeartbeatHandler(fastPath func(raft.RPC)) {",
					"func (t *Transport) SetHeartbeatHandler(fastPath func(raft.RPC)) {\nif PLANTED {\nt.RaftTransport.SetHeartbeatHandler(fastPath)\nreturn\n}",
				},
			},
			test: "TestHeartbeat_FrozenLeaderNeverAppendsInNewTerm",
		},
		{
			name:    "kill-in-quiet-forgotten",
			symptom: "a kill that was served just before all nodes crashed is not served by the one that comes back", folder: "cluster",
			edits: []sourceEdit{{"if changes = nil; pr.saved == before {", "if changes = nil; pr.saved == before && !PLANTED {"}},
			test:  "TestProgress_KillOnIdleClusterSurvivesCrashOfAllNodes",
		},
		{name: "mean-of-two-clocks", symptom: "a new leader takes the mean of its own wrong clock and one other", folder: "cluster",
			edits: []sourceEdit{
				{
					"quorum := voters/2 + 1\n\tif len(offsets) < quorum {",
					"if PLANTED && len(offsets) == 2 {\nreturn (offsets[0] + offsets[1]) / 2, true\n}\nquorum := voters/2 + 1\nif len(offsets) < quorum {",
				},
			},
			test: "TestMajorityOffset_IsReachedByMajority"},
	}
}
