// --filter of `consume` and `replay`: how a wrong filter, and the notes about a search, appear in the terminal.
import { MoldauError } from '../../../protocol/failure.ts'
import { Filter } from '../../operations/records/filter/filter.ts'
import { FilterRefusal } from '../../operations/records/filter/syntax.ts'
import { note } from '../base/print.ts'

/** The parser for commander. It keeps the texts, after it has refused those with a mistake. */
export function addFilter(typed: string, earlier: readonly string[] = []): readonly string[] {
  try {
    new Filter([typed])
  } catch (error) {
    throw error instanceof FilterRefusal ? new MoldauError('ERR_USAGE', refusalText(error), { cause: error }) : error
  }
  return [...earlier, typed]
}

/** Tells the user about one search. Each note is printed once. */
export class FilterReport {
  readonly #filter: Filter
  readonly #printed = new Set<string>()

  constructor(filter: Filter) {
    this.#filter = filter
  }

  printNotes(): void {
    for (const { kind, field, text } of this.#filter.notes()) {
      if (!this.#printed.has(`${kind} ${field}`)) note(`moldau: ${text}`)
      this.#printed.add(`${kind} ${field}`)
    }
  }
}

/** A terminal also gets the filter, with a mark below the mistake. A log gets one line. */
export function refusalText(refusal: FilterRefusal, isTerminal = process.stderr.isTTY): string {
  if (!isTerminal) return `--filter: ${refusal.message}`
  const [before, from] = refusal.excerpt
  const wide = before.match(/[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}\p{Emoji_Presentation}]/gu) ?? []
  return `--filter: ${refusal.message}\n  ${before}${from}\n  ${' '.repeat([...before].length + wide.length)}^`
}
