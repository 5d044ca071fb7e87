// The jobs of a queue: each runs, or the application or a broker reports it as discarded.
import type { Job } from '../../../../clients/queue/job.ts'
import type { Site } from '../site.ts'

/** The clocks of client and broker are read at different moments. */
const EARLY_MS = 5

export class Jobs {
  readonly #site: Site
  readonly #dueMs = new Map<string, number>()
  readonly #added = new Set<string>()
  readonly #finished = new Set<string>()
  /** By the words with which a warning names the job. */
  readonly #values = new Map<string, string>()

  constructor(site: Site) {
    this.#site = site
  }

  adding(value: string, delayMs: number): void {
    this.#dueMs.set(value, this.#site.nowMs + delayMs)
  }

  added(value: string): void {
    this.#added.add(value)
  }

  started(value: string, { topic, partition, offset }: Job): void {
    this.#values.set(`topic ${topic}, partition ${partition}, offset ${offset}`, value)
    const earlyMs = (this.#dueMs.get(value) ?? 0) - this.#site.nowMs
    if (earlyMs > EARLY_MS) this.#site.fail('jobs-done', `${value} runs ${Math.round(earlyMs)} ms early`)
  }

  finished(value: string): void {
    this.#finished.add(value)
  }

  warned(message: string): void {
    const [name, text] = message.split(': ')
    if (text?.startsWith('the job is discarded')) this.#finished.add(this.#values.get(name!) ?? '')
  }

  /** Lost locks use up attempts of which no worker learns. The brokers count those jobs in their logs. */
  complaint(): string | undefined {
    const open = [...this.#added].filter(each => !this.#finished.has(each))
    const reports = this.#site.world.lines.filter(each => each.msg === 'share-records-archived')
    const discarded = reports.reduce((sum, each) => sum + Number(each.fields.records), 0)
    return open.length > discarded ? `${open.length} jobs have not run, such as ${open[0]}` : undefined
  }
}
