// The lines in which two versions of a schema differ.
import { diffArrays } from 'diff'
import type { SchemaBody } from './client.ts'
import { readableText } from './readable.ts'

export interface DiffLine {
  readonly kind: 'same' | 'removed' | 'added'
  readonly text: string
}

/** The time of a diff grows with the square of the changed lines. With more, all lines count as changed. */
const CHANGES_MAX = 2000

/** All lines of both versions. References, metadata and rules follow the text, because they too make a new version. */
export function diffOf(older: SchemaBody, newer: SchemaBody): readonly DiffLine[] {
  const before = linesOf(older)
  const after = linesOf(newer)
  const changes = diffArrays(before, after, { maxEditLength: CHANGES_MAX }) ?? [
    { value: before, removed: true, added: false },
    { value: after, removed: false, added: true }
  ]
  return changes.flatMap(({ value, removed, added }) =>
    value.map((text): DiffLine => ({ kind: removed ? 'removed' : added ? 'added' : 'same', text }))
  )
}

function linesOf(body: SchemaBody): string[] {
  const { references, metadata, ruleSet } = body
  return [
    ...readableText(body).split(/\r?\n/),
    ...references.map(({ name, subject, version }) => `// reference ${name}: ${subject} version ${version}`),
    ...Object.entries({ metadata, ruleSet }).flatMap(([name, value]) =>
      value === undefined ? [] : [`// ${name}: ${JSON.stringify(value)}`]
    )
  ]
}
