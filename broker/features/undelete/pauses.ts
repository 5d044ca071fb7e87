// Ends the pauses of topics (replication/metadata/replacements.ts), so that none depends on the tool that has caused it.
// Only the first broker does this.
import type { Uuid } from '../../../protocol/types.ts'
import {
  havePausesChanged,
  PAUSED_READS,
  PAUSED_WRITES,
  type PauseKind,
  pausesOf
} from '../../../replication/metadata/replacements.ts'
import { isFirstBroker } from '../../controller/first-broker.ts'
import { takeStep, type UndeleteParts } from './parts.ts'
import { allFacts, haveMembersRejoined } from './survey.ts'
import { Upkeep } from './upkeep.ts'

const ROUND_MS = 100
const KINDS = [PAUSED_WRITES, PAUSED_READS] as const
const LIMITS_MS: Readonly<Record<PauseKind, number>> = {
  // The default retries of kafkajs last longer.
  [PAUSED_WRITES]: 5000,
  // By then, a removed member has sent a heartbeat, or sends one before its next fetch.
  [PAUSED_READS]: 15_000
}

export class Pauses {
  readonly #o: UndeleteParts
  readonly #upkeep: Upkeep
  /** When this broker first saw each pause, by topic id and token. */
  #sinceMs = new Map<string, number>()

  constructor(o: UndeleteParts) {
    this.#o = o
    this.#upkeep = new Upkeep(o, {
      intervalMs: ROUND_MS,
      isNeeded: () => this.#all().length > 0,
      work: () => this.#round()
    })
    o.metadata.onChange((_, delta) => {
      if (havePausesChanged(delta)) this.#upkeep.schedule(0)
    })
  }

  start(): void {
    this.#upkeep.start()
  }

  stop(): void {
    this.#upkeep.stop()
  }

  #all(): { pause: PauseKind; topicId: Uuid; token: string }[] {
    const { image } = this.#o.metadata
    return KINDS.flatMap(pause => Array.from(pausesOf(image, pause), ([topicId, token]) => ({ pause, topicId, token })))
  }

  async #round(): Promise<void> {
    const nowMs = this.#o.clock.monotonicMs()
    const all = this.#all()
    const keys = all.map(each => each.topicId + each.token)
    this.#sinceMs = new Map(keys.map(key => [key, this.#sinceMs.get(key) ?? nowMs]))
    if (!isFirstBroker(this.#o)) return
    for (const { pause, topicId, token } of all) {
      const isExpired = nowMs - this.#sinceMs.get(topicId + token)! >= LIMITS_MS[pause]
      if (isExpired || (pause === PAUSED_READS && haveMembersRejoined(this.#o, await allFacts(this.#o, topicId))))
        await takeStep(this.#o, { kind: 'resume', pause, topicId, token })
    }
  }
}
