// The plans that one caller has previewed. A confirmation names its preview, and executes that plan at most once.
import { randomUUID } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { MoldauError } from '../../../protocol/failure.ts'

/** On a broker without security, all users are one caller. */
const PREVIEWS_MAX = 32
/** A preview can be executed for this long. */
const PREVIEW_MS = 600_000

export class Previews {
  readonly #plans = new Map<string, { readonly asked: unknown; readonly plan: unknown; readonly untilMs: number }>()

  /** `asked` names the action and its input. Returns the id of the preview. */
  add(asked: unknown, plan: unknown): string {
    const id = randomUUID()
    this.#plans.set(id, { asked, plan, untilMs: performance.now() + PREVIEW_MS })
    if (this.#plans.size > PREVIEWS_MAX) this.#plans.delete(this.#plans.keys().next().value as string)
    return id
  }

  take<Plan>(id: string, asked: unknown): Plan {
    const found = this.#plans.get(id)
    if (found === undefined || found.untilMs <= performance.now())
      throw new MoldauError('ERR_CONFLICT', 'this preview is unknown, used or too old; make a new preview')
    if (!isDeepStrictEqual(found.asked, asked))
      throw new MoldauError('ERR_CONFLICT', 'this preview was made for another request; make a new preview')
    this.#plans.delete(id)
    return found.plan as Plan
  }

  /** For a route whose body has `dryRun` and `preview`. A dry run with a preview would use it up, and is refused. */
  of<Plan>(asked: unknown, { preview, dryRun }: { preview?: string | undefined; dryRun?: boolean | undefined }) {
    if (preview !== undefined && dryRun) throw new MoldauError('ERR_USAGE', 'give either `dryRun` or `preview`')
    return {
      previewed: preview === undefined ? undefined : this.take<Plan>(preview, asked),
      keep: (plan: Plan): string => this.add(asked, plan)
    }
  }
}
