// The fields of records that are shown as columns. They are written as in filters, with commas between them.
import { Scanner } from '../../operations/records/filter/scanner.ts'
import type { Field } from '../../operations/records/filter/syntax.ts'

export const COLUMNS_MAX = 12

export type FieldColumn = Extract<Field, { root: 'key' | 'value' | 'header' }>

/** Throws a FilterRefusal. */
export function parseColumns(typed = ''): readonly FieldColumn[] {
  if (typed.trim() === '') return []
  const scanner: Scanner = new Scanner(typed)
  const columns: FieldColumn[] = []
  do {
    scanner.skipSpace()
    const { at } = scanner
    if (columns.length === COLUMNS_MAX) scanner.refuse(`at most ${COLUMNS_MAX} fields can be columns`)
    const field = scanner.field()
    if (field.root !== 'key' && field.root !== 'value' && field.root !== 'header') {
      scanner.refuse('a column is a header, or a field of the key or the value', at)
    }
    columns.push(field)
  } while (scanner.next(/,/y) !== null)
  if (scanner.at < typed.length) scanner.expected('a comma')
  return columns
}
