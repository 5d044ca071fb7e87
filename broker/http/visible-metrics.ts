// Removes the lines of /metrics whose topic or group the caller may not describe. The filter runs on the finished text,
// so that all callers share one text, and every metric with one of these labels is covered.

import { unescaped } from '../metrics/exposition.ts'
import { systemClock } from '../runtime/clock.ts'
import { inSlices } from '../runtime/slices.ts'

type Piece = string | Buffer
type Resource = readonly [type: 'TOPIC' | 'GROUP', name: string]

/**
 * Matches every label, not only topics and groups, so that text inside one label's value is never mistaken for another
 * label.
 */
const LABEL = /[{,](\w+)="((?:[^"\\]|\\.)*)"/g
/**
 * Matches either all lines of one metric for the partitions of one topic, or any other single line. Most of the text
 * consists of these per-topic sections, and a whole section needs only one authorization check.
 */
const SECTION =
  /(\w+\{topic="[\w.-]+",partition=")\d+"(?:,node="\d+")?\} \d+\n(?:\1\d+"(?:,node="\d+")?\} \d+\n)*|[^\n]*\n/g

/** Each piece must consist of whole lines. */
export async function visiblePieces(
  pieces: readonly Piece[],
  mayDescribe: (...resource: Resource) => boolean
): Promise<readonly Piece[]> {
  const keepVisible = (section: string): string =>
    resourcesIn(section).every(each => mayDescribe(...each)) ? section : ''
  const visible: Piece[] = []
  await inSlices(systemClock, pieces, piece => {
    const text = piece.toString()
    const kept = text.replace(SECTION, keepVisible)
    if (kept.length > 0) visible.push(kept.length === text.length ? piece : kept)
  })
  return visible
}

function resourcesIn(section: string): readonly Resource[] {
  const firstLine = section.slice(0, section.indexOf('\n'))
  return [...firstLine.matchAll(LABEL)]
    .filter(([, label]) => label === 'topic' || label === 'consumergroup')
    .map(([, label, value = '']) => [label === 'topic' ? 'TOPIC' : 'GROUP', unescaped(value)])
}
