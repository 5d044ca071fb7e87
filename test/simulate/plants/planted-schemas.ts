// Bugs in the schema registry. Like the bugs in planted.ts, they are injected into a copy of the sources to test the
// simulator.
import { one, type Plant } from './planted.ts'

const TOPIC = 'broker/features/schemas/topic'

const BUGS: readonly Plant[] = [
  {
    name: 'schemas: a leader appends changes that were decided on an older state',
    expected: ['schema-ids', 'schemas-found'],
    changes: [
      ...one('broker/partitions/conditional-appends.ts', 'logEndOffset === expected', 'true'),
      ...one(`${TOPIC}/writer.ts`, 'watched.writer !== writer', 'false')
    ]
  },
  {
    name: 'schemas: the loser of a race answers as if it had won',
    expected: ['schema-ids', 'schemas-found'],
    changes: one(`${TOPIC}/writer.ts`, 'watched.writer !== writer', 'false')
  },
  {
    name: 'schemas: the changes of one batch do not see each other',
    expected: ['schema-ids', 'schemas-found'],
    changes: one(`${TOPIC}/change-queue.ts`, 'reading.state.apply(each)', 'void each')
  },
  {
    name: 'schemas: a node answers without catching up',
    expected: ['schemas-found'],
    changes: one(`${TOPIC}/reader.ts`, 'offset - 1, ASK_MS', '-1, ASK_MS')
  },
  {
    name: 'schemas: a node believes its own metadata about the leader',
    kinds: ['cut', 'pause'],
    expected: ['schemas-found'],
    changes: one(`${TOPIC}/brokers.ts`, 'replicas.length < 3 ?', 'true ?')
  }
]

export const SCHEMA_PLANTS: readonly Plant[] = BUGS.map(each => ({ ...each, clients: ['schemas'] }))
