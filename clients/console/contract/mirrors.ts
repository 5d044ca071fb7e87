// The schema of /api/mirrors.
import { type Static, Type } from 'typebox'
import { count, nullable, timestamp } from './contract.ts'

const texts = (description: string) => Type.Array(Type.String(), { description })
const PartitionState = Type.Enum(['copying', 'waiting', 'paused', 'deleted', 'stopped', 'opening', 'open', 'unknown'])

const Lag = {
  lagRecords: nullable(count('Offsets that the source has and this cluster lacks; null if that is not known')),
  lagMs: nullable(count('The longest time since a partition was last caught up'))
}

const MirrorRow = Type.Object({
  name: Type.String(),
  state: Type.Enum(['copying', 'waiting', 'paused', 'stopped', 'opening', 'promoted']),
  from: texts('The bootstrap addresses of the source'),
  security: Type.String(),
  pattern: Type.String({ description: 'Of the topics' }),
  excluded: Type.String(),
  rate: nullable(count('The limit in bytes per second')),
  promotedMs: nullable(timestamp('The promotion')),
  ...Lag,
  groups: nullable(
    Type.Object(
      { count: count(), ageMs: nullable(count('Since their offsets were copied')) },
      { description: 'Null if no offsets are copied' }
    )
  ),
  topicCount: count(),
  topics: Type.Array(Type.Object({ topic: Type.String(), partitions: count(), state: PartitionState, ...Lag }), {
    description: 'At most 200: first those that do not copy, then by their lag'
  }),
  troubleCount: count(),
  troubles: Type.Array(Type.Object({ state: PartitionState, text: Type.String(), remedy: nullable(Type.String()) }), {
    description: 'At most 20: the partitions that do not copy, by their reason'
  }),
  failures: texts('Why topics or groups do not follow the source at the moment'),
  obstacles: texts('Items in the source cluster that cannot be mirrored'),
  notes: texts('Notes that do not block a promotion')
})

export const MirrorList = Type.Object({ mirrors: Type.Array(MirrorRow) })

export type MirrorRow = Static<typeof MirrorRow>
export type MirrorList = Static<typeof MirrorList>
