// Bugs in voter changes, log directory handling and the default replication. Like those in planted.ts, they are
// injected into a copy of the sources to test the simulator.
import { one, type Plant } from './planted.ts'

const QUORUM = 'replication/quorum'

const VOTER_BUGS: readonly Plant[] = [
  {
    name: 'changes: a change of the voters does not wait for the previous one, which allows two majorities',
    expected: ['one-majority'],
    changes: one(`${QUORUM}/voter-changes.ts`, 'quorum.highWatermark < voterSet.endOffset', 'false')
  },
  {
    name: 'changes: a removed voter still votes',
    expected: ['voter-majority'],
    kinds: ['kill'],
    changes: [
      ...one('broker/quorum/addresses.ts', 'voterSet.voters.find(', '[...voterSet.voters, ...voterSet.previous].find('),
      ...one(`${QUORUM}/election.ts`, 'const mayVote = ', 'const mayVote = true || '),
      ...one(`${QUORUM}/election.ts`, 'if (!isVoter(quorum, input.from))', 'if (false)'),
      ...one(
        `${QUORUM}/roles.ts`,
        'for (const id of to)',
        'for (const id of [...quorum.voterSet.previous.map(each => each.nodeId).filter(id => !isVoter(quorum, id)), ...to])'
      )
    ]
  },
  {
    name: 'changes: a removed leader counts its own log for a commit',
    expected: ['voter-majority'],
    changes: one(`${QUORUM}/leader.ts`, 'if (isSelfVoter(quorum)) ends.push', 'ends.push')
  },
  {
    name: 'changes: a voter set survives its truncation',
    expected: ['voter-set'],
    kinds: ['isolate'],
    changes: one(`${QUORUM}/voters.ts`, 'this.#sets.length = this.#indexAt(endOffset) + 1', '')
  },
  {
    name: 'changes: an empty disk counts as the voter that it has replaced',
    // With this bug, the node may also write its new directory id over the entry of the old one.
    expected: ['voter-majority', 'one-majority'],
    kinds: ['wipe'],
    changes: one(`${QUORUM}/voters.ts`, 'expected === ZERO_UUID || expected === directoryId', 'true')
  }
]

const DIRECTORY_BUGS: readonly Plant[] = [
  {
    name: 'changes: a move between directories loses what came in meanwhile',
    expected: ['move-complete'],
    changes: one('storage/catalog/log-copy.ts', 'await this.#copySegments(UNPACED)', '')
  },
  {
    name: 'changes: a failed directory ends its broker',
    expected: ['healthy-broker'],
    kinds: ['failed-directory'],
    changes: one('storage/catalog/catalogs.ts', 'member.abandon(error)', 'this.#reportOffline(error);')
  },
  {
    name: 'changes: a failed directory takes the logs of another directory offline',
    expected: ['directory-alone'],
    kinds: ['failed-directory'],
    changes: one(
      'storage/catalog/catalogs.ts',
      'member.abandon(error)',
      'for (const each of this.members.slice(1)) each.abandon(error);'
    )
  }
]

const DEFAULT_BUGS: readonly Plant[] = [
  {
    name: 'changes: one of three replicas commits by default',
    expected: ['enough-copies'],
    kinds: ['blocked-port', 'cut', 'restart', 'kill'],
    layout: { usesDefaults: true },
    changes: one('replication/metadata/min-isr.ts', '? 2 : 1', '? 1 : 1')
  },
  {
    name: 'changes: topics do not follow the growth of their cluster',
    expected: ['progress'],
    layout: { usesDefaults: true, features: ['voters'] },
    changes: one('replication/controller/partitions/added-replicas.ts', 'while (to.length < factor)', 'while (false)')
  }
]

export const CHANGE_PLANTS: readonly Plant[] = [
  ...VOTER_BUGS.map((each): Plant => ({ ...each, clients: [], layout: { features: ['voters'] } })),
  ...DIRECTORY_BUGS.map((each): Plant => ({ ...each, layout: { features: ['directories', 'throttles'] } })),
  ...DEFAULT_BUGS,
  {
    name: 'changes: placement ignores machines',
    expected: ['placement'],
    clients: [],
    layout: { brokers: 6, machines: 3 },
    changes: one('replication/controller/partitions/placement.ts', 'return machine ?? brokerId', 'return brokerId')
  }
]
