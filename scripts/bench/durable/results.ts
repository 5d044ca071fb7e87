// The table of the subjects with one number of nodes, for a terminal and for the published page.
import { medianOf, numberText, type Run, rangeText, valuesOf } from '../runs.ts'
import { linesOf } from '../table.ts'
import type { Row } from './rows.ts'
import type { Subject } from './subjects.ts'

export const takesPart = (subject: Subject, row: Row): boolean => subject.stores.includes(row.store)

function cellOf(runs: readonly Run[], subject: Subject, row: Row): string {
  if (!takesPart(subject, row)) return '-'
  const textOf = (figure: string) => numberText(medianOf(runs, [subject.name, row.name, figure]))
  return row.kind === 'latency' ? `${textOf('p50Ms')} ms, p99 ${textOf('p99Ms')}` : `${textOf('perSecond')}/s`
}

/** Above 1, moldau is better than the best peer of the same run. */
function ratioOf(runs: readonly Run[], subjects: readonly Subject[], row: Row): string {
  const speedsOf = ({ name }: Subject): number[] =>
    row.kind === 'latency'
      ? valuesOf(runs, [name, row.name, 'p50Ms']).map(ms => 1 / ms)
      : valuesOf(runs, [name, row.name, 'perSecond'])
  const own = subjects.find(each => each.product === 'moldau')
  const peers = subjects.filter(each => each !== own && takesPart(each, row)).map(speedsOf)
  if (own === undefined || peers.length === 0) return '-'
  const ratios = speedsOf(own).map((speed, run) => speed / Math.max(...peers.map(each => each[run]!)))
  return rangeText(ratios, '×')
}

/** Throws if a run lacks a figure. */
export function tablesOf(
  runs: readonly Run[],
  all: readonly Subject[],
  rows: readonly Row[],
  isMarkdown: boolean
): string {
  const tables = Object.entries({ 'One node': 1, 'Three replicas': 3 }).flatMap(([title, nodes]) => {
    const subjects = all.filter(each => each.nodes === nodes)
    const body = rows
      .filter(row => subjects.some(each => takesPart(each, row)))
      .map(row => [
        isMarkdown ? row.what : row.name,
        ...subjects.map(each => cellOf(runs, each, row)),
        ratioOf(runs, subjects, row)
      ])
    const head = [title, ...subjects.map(each => each.what), 'moldau to the best peer']
    return body.length === 0 ? [] : linesOf(head, body, isMarkdown).join('\n')
  })
  return tables.join('\n\n')
}
