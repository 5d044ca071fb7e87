// The jobs of a queue: each succeeds or becomes a dead letter. If dead letters are off, a discard must be reported.
import type { Job } from '../../../../clients/queue/job.ts'
import type { Working } from '../plan/plan.ts'
import type { Site } from '../site.ts'

/** The clocks of client and broker are read at different moments. */
const EARLY_MS = 5

export class Jobs {
  readonly #site: Site
  /** Null if the application has turned dead letters off. */
  readonly #deadLetterTopic: string | null
  readonly #dueMs = new Map<string, number>()
  readonly #added = new Set<string>()
  readonly #finished = new Set<string>()
  /** By the words with which a warning names the job. */
  readonly #values = new Map<string, string>()

  constructor(site: Site, group: string, { options }: Working) {
    this.#site = site
    this.#deadLetterTopic = options?.deadLetters === false ? null : `dlq.${group}`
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

  rejected(value: string): void {
    if (this.#deadLetterTopic === null) this.#finished.add(value)
  }

  warned(message: string): void {
    const [name, text] = message.split(': ')
    if (!text?.startsWith('the job is discarded')) return
    if (this.#deadLetterTopic === null) this.#finished.add(this.#values.get(name!) ?? '')
    else this.#site.fail('jobs-done', message)
  }

  async complaint(): Promise<string | undefined> {
    const site = this.#site
    const topic = this.#deadLetterTopic
    for (const place of topic === null ? [] : site.placesOf(topic))
      for (const value of (await site.read(place)).values()) this.#finished.add(value)
    const open = [...this.#added].filter(each => !this.#finished.has(each))
    const excused = topic === null ? this.#loggedDiscards() : 0
    return open.length > excused ? `${open.length} jobs are neither done nor kept, such as ${open[0]}` : undefined
  }

  /** Lost locks use up attempts of which no worker learns. The brokers count those jobs in their logs. */
  #loggedDiscards(): number {
    const reports = this.#site.world.lines.filter(each => each.msg === 'share-records-archived')
    return reports.reduce((sum, each) => sum + Number(each.fields.records), 0)
  }
}
