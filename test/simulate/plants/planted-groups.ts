// Bugs in consumer and streams groups. Like the bugs in planted.ts, they are injected into a copy of the sources to test
// the simulator.
import { one, type Plant } from './planted.ts'

const ASSIGNED = 'broker/groups/assigned'
const CONSUMER = 'broker/groups/consumer'
const STREAMS = 'broker/groups/streams'

const CONSUMER_BUGS: readonly Plant[] = [
  {
    name: 'groups: a partition is assigned before its owner has revoked it',
    expected: ['one-owner'],
    changes: one(`${CONSUMER}/reconcile.ts`, 'group.owners.isFreeFor(memberId, topicId, partition)', 'true')
  },
  {
    name: 'groups: a heartbeat without a list of partitions counts as a revocation',
    expected: ['one-owner'],
    changes: one(`${ASSIGNED}/ownership.ts`, 'return of.size > 0', 'return false;')
  },
  {
    name: 'groups: a removed member may commit',
    expected: ['one-owner'],
    changes: one(`${ASSIGNED}/commits.ts`, 'epoch < 0 && group.size === 0', '!group.currents.get(memberId)')
  },
  {
    name: 'groups: a member may commit after a seek',
    expected: ['one-owner'],
    changes: one(`${ASSIGNED}/commits.ts`, ' || current.state === MemberState.MUST_REJOIN', '')
  },
  {
    name: 'groups: an upgrade forgets the assignments of classic members',
    expected: ['one-owner'],
    changes: one(`${CONSUMER}/migration.ts`, 'withIds(assignment.assignedPartitions, topics)', '[]')
  },
  {
    name: 'groups: a member is fenced after a lost response',
    expected: ['member-kept'],
    changes: one(`${ASSIGNED}/members.ts`, 'memberEpoch === current.previousMemberEpoch', 'false')
  },
  {
    name: 'groups: a new coordinator starts no sessions',
    expected: ['group-settles'],
    kinds: ['kill', 'power-loss-all'],
    changes: one(`${ASSIGNED}/groups.ts`, 'renewSession(group, context, memberId)', ';')
  },
  {
    name: 'groups: a revocation has no timeout',
    expected: ['group-settles'],
    changes: one(`${ASSIGNED}/sessions.ts`, "expect(group, context, memberId, 'revoke')", ';')
  },
  {
    name: 'groups: new partitions cause no assignment',
    expected: ['group-settles'],
    changes: one(`${ASSIGNED}/target.ts`, 'topic.partitions.length', '0')
  },
  {
    name: 'groups: a regular expression is not resolved again for a new topic',
    expected: ['group-settles'],
    changes: one(`${CONSUMER}/regexes.ts`, 'last.namesVersion === topics.namesVersion', 'true')
  },
  {
    name: 'groups: the successor of a static member loses its target',
    expected: ['group-settles'],
    changes: one(`${ASSIGNED}/members.ts`, 'group.targets.set(newId, target)', ';')
  },
  {
    name: 'groups: a classic member without an assignment prevents the upgrade',
    expected: ['member-errors'],
    changes: one(`${CONSUMER}/migration.ts`, 'old.assignment.length === 0', 'false')
  }
]

const STREAMS_BUGS: readonly Plant[] = [
  {
    name: 'groups: an active task is assigned while another process runs it',
    expected: ['one-owner'],
    changes: one(`${STREAMS}/reconcile.ts`, 'group.activeOwners.isFreeFor(memberId, id, partition)', 'true')
  },
  {
    name: 'groups: two copies of a task share a process',
    expected: ['one-owner'],
    changes: one(`${STREAMS}/reconcile.ts`, '!isInProcess(group, memberId, id, partition)', 'true')
  },
  {
    name: 'groups: a member does not get a task that becomes free later',
    expected: ['group-settles'],
    changes: one(`${STREAMS}/reconcile.ts`, 'steps.some(each => each.isWaiting)', 'false')
  }
]

export const GROUP_PLANTS: readonly Plant[] = [
  ...CONSUMER_BUGS.map((each): Plant => ({ ...each, clients: ['consumer'] })),
  ...STREAMS_BUGS.map((each): Plant => ({ ...each, clients: ['streams'] }))
]
