// A benchmark whose results are published.
import type { Run } from '../runs.ts'

export interface Part {
  readonly name: string
  /** For `npm run bench`, separated by spaces. */
  readonly arguments: string
  /** Markdown, by the mark in the page. Throws if a run lacks a figure. */
  readonly tablesOf: (runs: readonly Run[]) => Record<string, string>
}
