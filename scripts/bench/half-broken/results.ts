// The figures of the scenes, and their table. Pure.
import { linesOf } from '../table.ts'

export interface Figures {
  readonly struck: readonly number[]
  /** The longest time in which some partition acknowledged nothing. */
  readonly promptGapMs: number
  readonly kafkajsGapMs: number
  /** Null if a partition acknowledged nothing in that period. */
  readonly p99BeforeMs: number | null
  readonly p99AfterMs: number | null
  /** Until the end of the fault. */
  readonly leaderMoves: number
  readonly acknowledged: number
  readonly lost: number
  /** Null for Apache Kafka. */
  readonly doctor: string | null
  readonly notes: readonly string[]
}

export type Result = { readonly scene: string; readonly subject: string } & (
  | Figures
  | { readonly skipped: string }
  | { readonly failed: string }
)

export function isWrong(result: Result): boolean {
  return 'failed' in result || ('lost' in result && result.lost > 0)
}

const HEAD = [
  'scene',
  'broker',
  'node',
  'no writes, s',
  'kafkajs, s',
  'p99 before, ms',
  'p99 after, ms',
  'leader moves',
  'lost',
  'doctor'
]

function cellsOf(result: Result): string[] {
  const names = [result.scene, result.subject]
  if (!('lost' in result)) {
    const why = 'skipped' in result ? `skipped: ${result.skipped}` : `failed: ${result.failed}`
    return [...names, ...HEAD.slice(3).map(() => '-'), why]
  }
  return [
    ...names,
    result.struck.join(', ') || '-',
    ...[result.promptGapMs, result.kafkajsGapMs].map(ms => (ms / 1000).toFixed(1)),
    ...[result.p99BeforeMs, result.p99AfterMs].map(ms => (ms === null ? 'no writes' : ms.toFixed(0))),
    String(result.leaderMoves),
    `${result.lost} of ${result.acknowledged}`,
    result.doctor ?? '-'
  ]
}

export function tableOf(results: readonly Result[], isMarkdown: boolean): string {
  const lines = linesOf(HEAD, results.map(cellsOf), isMarkdown)
  const notes = results.flatMap(each =>
    'notes' in each ? each.notes.map(note => `${each.scene}, ${each.subject}: ${note}`) : []
  )
  return [...lines, ...(notes.length > 0 ? ['', ...notes] : [])].join('\n')
}
