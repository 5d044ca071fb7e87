// Bugs in the growth of a cluster from one node. Like the bugs in planted.ts, they are injected into a copy of the sources.
import { one, type Plant } from './planted.ts'

const BUGS: readonly Plant[] = [
  {
    name: 'lifecycle: a restored first node overrules the majority',
    expected: ['outlives-one-disk'],
    changes: one('replication/quorum/history.ts', '!lacksGrowth && !lacksBatch', 'true'),
    kinds: ['join', 'old-snapshot']
  },
  {
    name: 'lifecycle: an emptied first node founds a second cluster',
    expected: ['one-cluster'],
    changes: one('broker/config/config.ts', '= namesOtherNodes(', "= this.get('node.id') > 1 && namesOtherNodes("),
    kinds: ['join', 'wipe']
  },
  {
    name: 'lifecycle: departed machines count as the third replica',
    expected: ['stays-writable'],
    changes: one(
      'replication/controller/partitions/election.ts',
      'addsThird && cluster.withholdsThirdReplica',
      'false'
    ),
    kinds: ['join', 'leave']
  },
  {
    name: 'lifecycle: growth fills small disks',
    expected: ['room-left'],
    changes: one('protocol/move-schedule.ts', '* KEPT_FREE_SHARE', '* 0'),
    kinds: ['join']
  }
]

export const LIFECYCLE_PLANTS: readonly Plant[] = BUGS.map(each => ({ ...each, layout: { hasLifecycle: true } }))
