// Shows whether the store has seen a state of the cluster that its metadata does not know: after a start on an old disk,
// or beside a clone. From time to time, the cluster commits a random token, and only then writes it into the name of an
// object `owners/at.WRITER.SEQUENCE.TOKEN`.

import { STORE_STATE } from '../../../../replication/metadata/feature-state.ts'
import type { MetadataImage } from '../../../../replication/metadata/image.ts'
import { OF_CLUSTER } from '../../../../replication/metadata/store-state.ts'

export const PROGRESS = 'progress'
/** An older mark is a late write of this cluster. One of a clone would have stopped it before. */
const TOKENS_KEPT = 16

export interface Progress {
  readonly sequence: number
  /** That of `sequence` is the first. */
  readonly tokens: readonly string[]
}

export interface ProgressMark {
  readonly name: string
  readonly writer: string
  readonly sequence: number
  readonly token: string
}

export function progressOf(image: MetadataImage): Progress {
  return STORE_STATE.entry<Progress>(OF_CLUSTER, PROGRESS).read(image) ?? { sequence: 0, tokens: [] }
}

export function advanced({ sequence, tokens }: Progress, token: string): Progress {
  return { sequence: sequence + 1, tokens: [token, ...tokens].slice(0, TOKENS_KEPT) }
}

export function markName(writer: string, { sequence, tokens }: Progress): string {
  return `at.${writer}.${sequence}.${tokens[0]}`
}

export function parseMark(name: string): ProgressMark | null {
  const [, writer, sequence, token = ''] = /^at\.([\w-]+)\.(\d+)\.(\w+)$/.exec(name) ?? []
  return writer === undefined ? null : { name, writer, sequence: Number(sequence), token }
}

export function isKnown(mark: ProgressMark, { sequence, tokens }: Progress): boolean {
  const age = sequence - mark.sequence
  return age >= TOKENS_KEPT || tokens[age] === mark.token
}
