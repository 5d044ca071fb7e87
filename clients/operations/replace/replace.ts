// Runs a replacement. Until its last step, clients use the present topic, so it can be interrupted and repeated.
import { isDeepStrictEqual } from 'node:util'
import { REPLACING_CLIENT_ID, stagedName, type TopicIdentity } from '../../../protocol/calls/replacement.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../cluster/pause.ts'
import { plural } from '../quantities.ts'
import type { Bounds } from '../ranges.ts'
import { boundsOf } from '../requests/places.ts'
import type { Remote } from '../requests/remote.ts'
import { type Isolation, keyOf } from '../requests/topics.ts'
import { checkGoesOn, type Watch } from '../store/jobs.ts'
import { endsOnceLed } from '../store/restore.ts'
import { addPartitions } from '../topics.ts'
import { RecordCopy } from './copy.ts'
import { compacts } from './effects.ts'
import { decidingSettings } from './forecast.ts'
import { GroupMoves, type Moved } from './groups.ts'
import { type Resumptions, readersOf, resumptionsOf } from './readers.ts'
import { type CopyRange, type Progress, Requests, type Target } from './requests.ts'
import { Skips } from './skips.ts'

/** Writes are paused when the copy of the latest records has taken less than this. */
const CAUGHT_UP_MS = 1000
const ATTEMPTS = 30
/** Lets the producers retry between two pauses. It varies, so that the pauses meet other phases of their transactions. */
const RETRY_MS = 1000

/** `Origin` is what a later run has to know of the recovered topic. */
export interface Recovery<Origin> extends Target {
  /** The arguments that select the recovered topic. */
  readonly command: string
  /** A group that has missed recovered records then repeats all later ones. */
  readonly keepsOrder?: boolean | undefined
  /** Recovers the topic under the staged name. */
  stage(remote: Remote): Promise<Origin>
  /** `bases` are the end offsets of the staged topic. By default, the whole present topic is copied. */
  rangeOf?(
    remote: Remote,
    origin: Origin,
    present: TopicIdentity,
    bases: readonly Offset[]
  ): Promise<Pick<CopyRange, 'from' | 'sharedEnds' | 'trim'>>
}

export interface Replaced {
  /** The number of records that this run has appended. */
  readonly appended: number
  /** The id of the replaced topic, if it is soft-deleted. */
  readonly replacedId: string | null
  readonly notes: readonly string[]
}

export async function replaceTopic<Origin>(
  outer: Remote,
  recovery: Recovery<Origin>,
  watch: Watch = {}
): Promise<Replaced> {
  const remote = await outer.another({ clientId: REPLACING_CLIENT_ID })
  return await remote.closingAfter(() => new Replacement(remote, recovery, watch).run())
}

export function boundsOfAll(
  remote: Remote,
  topic: string,
  length: number,
  isolation?: Isolation
): Promise<readonly Bounds[]> {
  return boundsOf(
    remote,
    Array.from({ length }, (_, partition) => ({ topic, partition })),
    isolation
  )
}

interface Work {
  readonly present: TopicIdentity
  readonly copy: RecordCopy
  readonly groups: GroupMoves
  readonly isCompacted: boolean
}

class Replacement<Origin> {
  readonly #remote: Remote
  readonly #recovery: Recovery<Origin>
  readonly #watch: Watch
  readonly #requests: Requests
  #staged!: TopicIdentity
  #progress!: Progress<Origin>

  constructor(remote: Remote, recovery: Recovery<Origin>, watch: Watch) {
    this.#remote = remote
    this.#recovery = recovery
    this.#watch = watch
    this.#requests = new Requests(remote, recovery)
  }

  async run(): Promise<Replaced> {
    await this.#stage()
    try {
      return await this.#finish()
    } catch (error) {
      const { name } = this.#recovery
      if (isFailure(error))
        error.message += `; the recovered topic waits as ${stagedName(name)}; repeat the command to continue`
      throw error
    }
  }

  async #stage(): Promise<void> {
    const { name, command } = this.#recovery
    const temporary = stagedName(name)
    const { staged, progress } = await this.#requests.inspect()
    const earlier: Progress<Origin> | null = JSON.parse(progress ?? 'null')
    if (staged !== null && earlier?.command !== command) {
      const advice = earlier
        ? `repeat 'moldau ${earlier.command}', or delete ${temporary}`
        : `delete it, and run 'moldau topic undelete ${temporary} --as ${name} --replace' or repeat the restore`
      throw new MoldauError(
        'ERR_REQUEST_FAILED',
        `an unfinished replacement has left the topic ${temporary}; ${advice}`
      )
    }
    this.#progress = earlier ?? { command, origin: await this.#recovery.stage(this.#remote), range: null }
    const found = staged ?? (await this.#requests.inspect()).staged
    if (found === null) throw new MoldauError('ERR_REQUEST_FAILED', `the topic ${temporary} was deleted`)
    this.#staged = found
    await this.#requests.send('claim', found.topicId, { progress: JSON.stringify(this.#progress) })
  }

  async #finish(): Promise<Replaced> {
    await this.#stagedEnds()
    let work: Work | null = null
    for (let attempt = 1; ; attempt++) {
      const { present } = await this.#requests.inspect()
      work = present && (await this.#workFor(present, work))
      const outcome = await this.#attempt(work)
      if (typeof outcome !== 'string') return outcome
      if (attempt === ATTEMPTS) throw new MoldauError('ERR_TIMEOUT', `topic ${this.#recovery.name}: ${outcome}`)
      this.#watch.onProgress?.(`trying again: ${outcome}`)
      await pause(RETRY_MS * (1 + Math.random()))
    }
  }

  /** Returns the obstacle if the topic is not replaced. */
  async #attempt(work: Work | null): Promise<Replaced | string> {
    const stagedId = this.#staged.topicId
    const presentId = work?.present.topicId ?? null
    if (work !== null) {
      await this.#catchUp(work)
      await work.groups.prepare()
      await this.#catchUp(work)
    }
    const ends = await this.#requests.send('pause', stagedId, { presentId })
    if (ends === null) return 'a transaction is open in it, or a partition lacks its leader or replicas'
    await work?.copy.upTo(ends)
    checkGoesOn(this.#watch)
    const { name, keepsOrder } = this.#recovery
    const parts = { remote: this.#remote, requests: this.#requests, name, stagedId, watch: this.#watch }
    const skips = new Skips(parts, (await work?.groups.move()) ?? [])
    if (!keepsOrder && !work?.isCompacted) await skips.beforeRename()
    const { obstacle, isPresentKept } = await this.#requests.send('replace', stagedId, { presentId, ends })
    if (obstacle !== null) return obstacle
    await skips.afterRename()
    const notes = [...(work?.copy.notes ?? []), ...Array.from(skips.repeating, repetitionNote)]
    return { appended: work?.copy.count ?? 0, replacedId: isPresentKept ? presentId : null, notes }
  }

  async #catchUp({ present, copy }: Work): Promise<void> {
    for (let round = 1; round <= ATTEMPTS; round++) {
      const bounds = await boundsOfAll(this.#remote, this.#recovery.name, present.partitionCount, 'read_committed')
      const startMs = performance.now()
      await copy.upTo(bounds.map(each => each.end))
      checkGoesOn(this.#watch)
      if (performance.now() - startMs < CAUGHT_UP_MS) return
    }
    throw new MoldauError(
      'ERR_TIMEOUT',
      'the producers write faster than this command copies; stop some, or set a quota'
    )
  }

  async #workFor(present: TopicIdentity, earlier: Work | null): Promise<Work> {
    if (earlier !== null && isDeepStrictEqual(earlier.present, present)) return earlier
    const { name } = this.#recovery
    const remote = this.#remote
    const saved = await this.#rangeOf(present)
    // Partitions were added after the snapshot.
    if (saved.sharedEnds !== null && present.partitionCount > this.#staged.partitionCount) {
      await addPartitions(remote, stagedName(name), present.partitionCount)
      this.#staged = { ...this.#staged, partitionCount: present.partitionCount }
    }
    const ends = await this.#stagedEnds()
    const range = { ...saved, bases: ends.map((_, partition) => saved.bases[partition] ?? 0) }
    const save = async (reached: CopyRange): Promise<void> => {
      this.#progress = { ...this.#progress, range: reached }
      await this.#requests.send('save', this.#staged.topicId, { progress: JSON.stringify(this.#progress) })
    }
    await save(range)
    const needsKeys = compacts(await decidingSettings(remote, stagedName(name)))
    const keepsPartitions = present.partitionCount === ends.length
    const resumptions: Resumptions = range.trim
      ? await resumptionsOf(remote, name, await readersOf(remote, name), range.trim)
      : new Map()
    const breaks = ends.map((_, partition) => [...resumptions.values()].flatMap(each => each.get(partition) ?? []))
    const parts = { remote, name, range }
    const copy = new RecordCopy({ ...parts, ends, keepsPartitions, needsKeys, breaks, watch: this.#watch, save })
    const stagedStarts = (await boundsOfAll(remote, stagedName(name), ends.length)).map(each => each.start)
    return {
      present,
      copy,
      isCompacted: needsKeys,
      groups: new GroupMoves({ ...parts, copy, stagedStarts, resumptions })
    }
  }

  async #rangeOf(present: TopicIdentity): Promise<CopyRange> {
    const { range, origin } = this.#progress
    if (range?.presentId === present.topicId) return range
    const bases = await this.#stagedEnds()
    // A topic that was created during the replacement is copied as a whole.
    const chosen = range === null ? await this.#recovery.rangeOf?.(this.#remote, origin, present, bases) : undefined
    return { presentId: present.topicId, from: [], sharedEnds: null, ...chosen, next: chosen?.from ?? [], bases }
  }

  /** Waits until the staged topic has all its records. */
  async #stagedEnds(): Promise<Offset[]> {
    const topic = stagedName(this.#recovery.name)
    const partitions = Array.from({ length: this.#staged.partitionCount }, (_, partition) => ({ topic, partition }))
    const ends = await endsOnceLed(this.#remote, partitions, this.#watch)
    return partitions.map(each => ends.get(keyOf(each))!)
  }
}

function repetitionNote({ group, finished }: Moved): string {
  const count = finished.reduce((sum, each) => sum + each.to - each.from, 0)
  const again = `it reads these, and then ${plural(count, 'later record')} a second time`
  return `group ${group} had not committed all recovered records; ${again}`
}
