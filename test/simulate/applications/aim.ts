// Waits for a moment in the work of a process, so that the next step of a plan meets an open request or a running handler.
import type { AwaitStep, Moment } from './plan/plan.ts'
import type { Site } from './site.ts'

/** The plan continues if the moment has not come by then. */
const LONGEST_MS = 4000
/** A shorter response to a fetch has no records. */
const RECORDS_BYTES = 128

export class Aim {
  readonly #site: Site
  #awaited: { readonly step: AwaitStep; skips: number; end(): void } | undefined

  constructor(site: Site) {
    this.#site = site
  }

  async await(step: AwaitStep): Promise<void> {
    await new Promise<void>(end => {
      this.#awaited = { step, skips: step.skips ?? 0, end }
      this.#site.after(LONGEST_MS, end)
    })
    this.#awaited = undefined
  }

  /** Returns for how long the request, the response or the handler is to be held up. */
  reach(slotName: string, moment: Moment, api = '', bytes = 0): number {
    if (this.#awaited === undefined) return 0
    const { step, end } = this.#awaited
    if (slotName !== `${step.service}-${step.slot}` || moment !== step.moment || api !== (step.api ?? api)) return 0
    if (moment === 'response' && api.endsWith('Fetch') && api !== 'OffsetFetch' && bytes < RECORDS_BYTES) return 0
    if (this.#awaited.skips-- > 0) return 0
    this.#site.trace(`${slotName} is held up for ${step.ms} ms at a ${moment} ${api}`)
    this.#awaited = undefined
    end()
    return step.ms
  }
}
