// The features that meet in a run with a mirror. Each seed has about half of them. README.md says what each one does.
import { type FaultKind, isOfStore, kindsWith, LEAST_FOR_LOSS, LOSES_A_COPY } from './fault-kinds.ts'
import type { Feature } from './layout.ts'
import { Dice } from './random.ts'

const MIXED = [
  'high-offsets',
  'backlog',
  'rate',
  'quota',
  'store',
  'moves',
  'undelete',
  'forced',
  'by-topic',
  'accepts-losses'
] as const
export type Mix = readonly (typeof MIXED)[number][]

/** Of `rate` and `quota`, for each broker. The source's clients write about half of it. */
export const BYTES_PER_SECOND = 4000

export function mixOf(seed: number): Mix {
  const dice = new Dice(`${seed} mix`)
  return MIXED.filter(each => dice.of(each).isOneIn(each === 'forced' ? 3 : 2))
}

export function featuresOf(mix: Mix): Feature[] {
  const features: Feature[] = []
  if (mix.includes('moves')) features.push('directories')
  if (mix.includes('store')) features.push('tiering')
  return features
}

/** The delete.retention.ms of the compacted topics. */
export function tombstoneMsOf(mix: Mix): number {
  return mix.includes('backlog') ? 8000 : 86_400_000
}

export function canStrike(kind: FaultKind, mix: Mix, brokers: number): boolean {
  if (LOSES_A_COPY.has(kind) && brokers < LEAST_FOR_LOSS) return false
  if (isOfStore(kind)) return mix.includes('store')
  if (kind === 'failed-directory') return mix.includes('moves')
  // A full disk ends the keeping of deleted topics.
  if (kind === 'disk-full') return !mix.includes('undelete')
  // A jump of minutes would remove tombstones at once.
  if (kind === 'clock-jump') return !mix.includes('backlog')
  return kindsWith([], true).includes(kind)
}
