// Ends the process or cuts the power at random moments while logs append, roll, truncate and are removed, with a journal
// so small that its files are reused all the time. Each start must find all published records, and no record that a
// completed truncation or removal has deleted. Most disks count as slow, so that commits overlap and take medium writes.
import assert from 'node:assert/strict'
import { WRITE_SIZES } from '../../../storage/journal/medium-writes.ts'
import type { Log } from '../../../storage/log/log.ts'
import { alarmsOf, Machine, put, valuesOf } from './fixture.ts'

const LIVES = 5
/** Too large for the journal of a fast disk. */
const LARGE_BYTES = 2 * WRITE_SIZES.smallBytes
const SEGMENT_BYTES = LARGE_BYTES + 3000
const TINY_WRITES = { smallBytes: 200, mediumBytes: 1000, manyLogs: 2 }
const ENDS = ['kill', 'drop', 'mixed', 'mixed'] as const

interface Expected {
  readonly partition: number
  /** Null while the log is being truncated or removed. */
  log: Log | null
  values: string[]
  published: number
  isRemoving: boolean
  topicId: number
}

export class Story {
  readonly #machine: Machine
  readonly #all: Expected[]
  #serial = 0

  constructor(seed: number) {
    const isDirect = seed % 6 === 5
    const isSlow = seed % 4 !== 0 && !isDirect
    // Overlapping and direct commits leave gaps, so they need more room.
    const journalBytes = (isDirect ? 16_000 : isSlow ? 4000 : 1000) * (1 + (seed % 7))
    const disk = { syncSpeed: { isSlow }, writeSizes: seed % 2 === 1 ? TINY_WRITES : undefined }
    this.#machine = new Machine(
      { journalBytes, replayBytes: 300 * (1 + (seed % 11)), mayBlockOnSync: seed % 3 === 0 },
      seed,
      disk
    )
    if (isDirect) this.#machine.allowsDirectWrite = () => this.#machine.dice.below(30) > 0
    this.#all = [0, 1, 2].map(partition => ({
      partition,
      log: null,
      values: [],
      published: 0,
      isRemoving: false,
      topicId: 1
    }))
  }

  /** Returns the number of starts that had to restore records. */
  async tell(): Promise<number> {
    const { agenda, dice, events } = this.#machine
    for (let life = 0; life < LIVES; life++) {
      if (dice.below(3) === 0) {
        await agenda.happens(this.#machine.open(), dice.below(50))
        await this.#end()
      }
      await agenda.settled(this.#start())
      // With few completions between the appends, more commits are open at once.
      const callsMax = dice.below(2) === 0 ? 6 : 12
      for (let step = dice.below(200); step > 0; step--) {
        this.#work(this.#all[dice.below(this.#all.length)]!)
        await agenda.run(dice.below(callsMax))
      }
      await this.#end()
    }
    await agenda.settled(this.#start())
    assert.deepEqual(this.#machine.offline, [])
    return events.filter(each => each.event === 'journal-restored').length
  }

  /** Lets pending promises settle first, so that no code of the ended process runs afterwards. */
  async #end(): Promise<void> {
    await new Promise(resolve => setImmediate(resolve))
    this.#machine.end(ENDS[this.#machine.dice.below(ENDS.length)] as (typeof ENDS)[number])
  }

  async #start(): Promise<void> {
    await this.#machine.open()
    const alarms = alarmsOf(this.#machine)
    assert.deepEqual(alarms, [], 'a crash alone does not look like a damaged journal')
    for (const each of this.#all) {
      // After an interrupted removal, the checkpoint files may still name the topic, so only another topic may follow.
      if (each.isRemoving) each.topicId++
      await (each.isRemoving ? this.#remove(each) : this.#check(each))
    }
  }

  async #check(expected: Expected): Promise<void> {
    const log = await this.#machine.openLog(expected.partition, SEGMENT_BYTES, expected.topicId)
    const found = await valuesOf(log)
    assert(found.length >= expected.published, `${log.name} has ${found.length} of ${expected.published} records`)
    assert.deepEqual(found, expected.values.slice(0, found.length))
    expected.values = found
    expected.log = log
    log.onSynced(end => {
      if (expected.log === log) expected.published = Math.max(expected.published, end)
    })
  }

  #work(expected: Expected): void {
    const { dice, clock, files } = this.#machine
    const { log } = expected
    const kind = dice.below(100)
    if (dice.below(500) === 0) files.syncSpeed.isSlow = !files.syncSpeed.isSlow
    if (log === null) return
    if (kind < 3) void this.#truncate(expected, log)
    else if (kind < 4) void this.#remove(expected)
    else if (kind < 6) clock.advance(30_000)
    else this.#append(expected, log, kind < 8 ? LARGE_BYTES : dice.below(300))
  }

  /** The first records are the same in each new replica, as they are when a follower fetches them again. */
  #append({ values }: Expected, log: Log, size: number): void {
    const value = values.length < 3 ? `${values.length}` : `${this.#serial++}`.padEnd(size, '.')
    values.push(value)
    put(log, value)
  }

  async #truncate(expected: Expected, log: Log): Promise<void> {
    const end = Math.max(0, log.logEndOffset - 1 - this.#machine.dice.below(4))
    expected.log = null
    expected.published = Math.min(expected.published, end)
    await log.truncateTo(end)
    expected.values.length = end
    expected.log = log
  }

  async #remove(expected: Expected): Promise<void> {
    expected.log = null
    expected.isRemoving = true
    await this.#machine.catalog.remove({ topic: 't', partition: expected.partition })
    this.#machine.catalog.parts.journal?.erase()
    Object.assign(expected, { values: [], published: 0, isRemoving: false })
    await this.#check(expected)
  }
}
