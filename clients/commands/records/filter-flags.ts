// --filter of `consume` and `replay`: how a wrong filter, and the notes about a search, appear in the terminal.
import { MoldauError } from '../../../protocol/failure.ts'
import { Filter } from '../../records/filter/filter.ts'
import { FilterRefusal } from '../../records/filter/syntax.ts'
import { note } from '../base/print.ts'

/** The parser for commander. It keeps the texts, after it has refused those that are certainly wrong. */
export function addFilter(typed: string, earlier: readonly string[] = []): readonly string[] {
  asUsage(() => new Filter([typed]))
  return [...earlier, typed]
}

/** Tells the user about one search. Each note is printed once. */
export class FilterReport {
  readonly #filter: Filter
  readonly #printed = new Set<string>()

  constructor(filter: Filter) {
    this.#filter = filter
  }

  /** A search without an end never learns that no record matches, so it warns before it begins. */
  beginEndless(): void {
    asUsage(() => this.#filter.refuseImplausible())
    const refusal = this.#filter.pendingRefusal
    if (refusal === null) return
    note(`moldau: ${refusalText(refusal)}`)
    note('moldau: so all that follows the first = or ~ is searched for as one text')
  }

  printNotes(): void {
    for (const { kind, field, text } of this.#filter.notes()) {
      if (!this.#printed.has(`${kind} ${field}`)) note(`moldau: ${text}`)
      this.#printed.add(`${kind} ${field}`)
    }
  }

  /** After the last record. Throws ERR_USAGE if the filter has turned out to be wrong. */
  end(): void {
    this.refuseIfPending()
    this.printNotes()
  }

  refuseIfPending(): void {
    const refusal = this.#filter.pendingRefusal
    if (refusal !== null) throw new MoldauError('ERR_USAGE', refusalText(refusal))
  }
}

function asUsage(work: () => unknown): void {
  try {
    work()
  } catch (error) {
    throw error instanceof FilterRefusal ? new MoldauError('ERR_USAGE', refusalText(error), { cause: error }) : error
  }
}

/** A terminal also gets the filter, with a mark below the mistake. A log gets one line. */
export function refusalText(refusal: FilterRefusal, isTerminal = process.stderr.isTTY): string {
  if (!isTerminal) return `--filter: ${refusal.message}`
  const [before, from] = refusal.excerpt
  const wide = before.match(/[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}\p{Emoji_Presentation}]/gu) ?? []
  return `--filter: ${refusal.message}\n  ${before}${from}\n  ${' '.repeat([...before].length + wide.length)}^`
}
