// Removes the lines of /metrics that name a topic or a group which the caller may not describe. The finished text is
// filtered, so that all callers share one text, and every metric with one of these labels is covered.
import { systemClock } from '../runtime/clock.ts'
import { inSlices } from '../runtime/slices.ts'
import { unescaped } from './exposition.ts'

type Piece = string | Buffer
type Resource = readonly [type: 'TOPIC' | 'GROUP', name: string]

/** Matches all labels, so that the value of one label is never taken for the beginning of another. */
const LABEL = /[{,](\w+)="((?:[^"\\]|\\.)*)"/g

/** partition-metrics.ts returns the same buffer while its lines are unchanged, so each buffer is searched only once. */
const resourcesOfBuffers = new WeakMap<Buffer, readonly Resource[]>()

/** Each piece must consist of whole lines. */
export async function visiblePieces(
  pieces: readonly Piece[],
  mayDescribe: (...resource: Resource) => boolean
): Promise<readonly Piece[]> {
  const isVisible = (piece: Piece): boolean => resourcesIn(piece).every(each => mayDescribe(...each))
  const visible: Piece[] = []
  await inSlices(systemClock, pieces, piece => {
    const kept = isVisible(piece) ? piece : piece.toString().split('\n').filter(isVisible).join('\n')
    if (kept.length > 0) visible.push(kept)
  })
  return visible
}

function resourcesIn(piece: Piece): readonly Resource[] {
  if (typeof piece !== 'string') {
    const resources = resourcesOfBuffers.get(piece) ?? resourcesIn(piece.toString())
    resourcesOfBuffers.set(piece, resources)
    return resources
  }
  const found = new Map<string, Resource>()
  for (const [whole, label, value = ''] of piece.matchAll(LABEL)) {
    if ((label !== 'topic' && label !== 'consumergroup') || found.has(whole)) continue
    found.set(whole, [label === 'topic' ? 'TOPIC' : 'GROUP', unescaped(value)])
  }
  return [...found.values()]
}
