// The source's settings of topics or groups as last read. Each has about 2 KB, so many of them take turns.
import type { MirrorParts } from '../parts.ts'
import { type Described, describeAt } from '../source/settings.ts'
import type { Source } from '../source/source.ts'

const ALWAYS_READ = 20
const AGE_MS_MAX = 600_000

export class KnownSettings {
  readonly #o: Pick<MirrorParts, 'clock' | 'config'>
  readonly #kind: 'TOPIC' | 'GROUP'
  /** The oldest comes first. */
  readonly #known = new Map<string, Described>()
  #readMs = 0
  #readsAll = false

  constructor(o: Pick<MirrorParts, 'clock' | 'config'>, kind: 'TOPIC' | 'GROUP') {
    this.#o = o
    this.#kind = kind
  }

  forget(): void {
    this.#readsAll = true
  }

  /** Has just read at least those for which `isNew` holds. Calls must not overlap. */
  async of(
    source: Source,
    names: readonly string[],
    isNew = (_name: string): boolean => false
  ): Promise<ReadonlyMap<string, Described>> {
    const { clock, config } = this.#o
    const kept = new Set(this.#readsAll || names.length <= ALWAYS_READ ? [] : names)
    const turnMs = Math.min(config.get('moldau.mirror.refresh.interval.ms'), AGE_MS_MAX / names.length)
    let turns = Math.ceil((clock.monotonicMs() - this.#readMs) / turnMs)
    this.#readsAll = false
    this.#readMs = clock.monotonicMs()
    for (const name of this.#known.keys()) if (!kept.has(name) || isNew(name) || turns-- > 0) this.#known.delete(name)
    const read = await describeAt(
      source,
      this.#kind,
      names.filter(name => !this.#known.has(name))
    )
    for (const [name, described] of read) this.#known.set(name, described)
    return this.#known
  }
}
