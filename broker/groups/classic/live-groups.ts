// The classic groups in one partition of __consumer_offsets that this broker leads. This class runs the steps of each
// group, resolves the promises of delayed responses, and knows the next deadline of each group. The shard (shard.ts)
// stores the records of a step. When the records are committed, the next step of the group runs.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { CoordinatorLogger } from '../../coordination/ports.ts'
import { Deadlines } from '../state/deadlines.ts'
import type { GroupMemory } from '../state/memory.ts'
import type { GroupMetadata, GroupRecord } from '../state/records.ts'
import { type ClassicGroup, createGroup, groupFrom, type Now, type Token } from './group.ts'
import { ClassicMemory, growthOf } from './memory.ts'
import { withCurrentIds } from './static-ids.ts'
import { step } from './step.ts'
import type { Effect, Input, StepSettings } from './step-context.ts'

export interface LiveGroupsOwner {
  readonly partition: number
  readonly logger: CoordinatorLogger
  readonly settings: StepSettings
  readonly memory: GroupMemory
  now(): Now
  /** Lets the owner watch a step. The result is called after the step. */
  beforeStep(group: ClassicGroup, input: Input, now: Now): (() => void) | null
  /** The last stored generation of a group, even if that generation is not committed yet. */
  stored(groupId: string): GroupMetadata | undefined
  /** Stores a generation and `offsets` in one batch. Resolves with NONE when the batch is committed, or with an error
   *  code for the client. */
  store(groupId: string, value: GroupMetadata, offsets: readonly GroupRecord[]): Promise<number>
  /** Called when `earliestMs` may have changed. */
  reschedule(): void
}

export class LiveGroups {
  readonly #owner: LiveGroupsOwner
  readonly #groups: Map<string, ClassicGroup> = new Map()
  readonly #deadlines = new Deadlines<ClassicGroup>()
  readonly #parked: Map<Token, (response: never) => void> = new Map()
  readonly #memory: ClassicMemory
  #lastToken = 0
  #isClosed = false

  constructor(owner: LiveGroupsOwner) {
    this.#owner = owner
    this.#memory = new ClassicMemory(owner.memory)
  }

  get size(): number {
    return this.#groups.size
  }

  get all(): ReadonlyMap<string, ClassicGroup> {
    return this.#groups
  }

  get earliestMs(): number {
    return this.#deadlines.earliestMs
  }

  get(groupId: string): ClassicGroup | undefined {
    return this.#groups.get(groupId)
  }

  /** Restores a group from its last stored generation. The group stays inactive until `start`. */
  add(groupId: string, stored: GroupMetadata): void {
    this.#groups.set(groupId, groupFrom(groupId, stored))
  }

  /** Starts the sessions of the members of all restored groups. Each member must contact this coordinator before its
   *  session times out. */
  start(): void {
    for (const group of [...this.#groups.values()]) this.#start(group)
  }

  /**
   * Called when a consumer or streams group has replaced this classic group, or when a consumer group was converted to
   * a classic group.
   */
  reload(groupId: string): void {
    const old = this.#groups.get(groupId)
    if (old) this.#resign(old, ErrorCode.REBALANCE_IN_PROGRESS)
    this.remove(groupId)
    if (this.#owner.stored(groupId)) this.#start(this.#make(groupId))
  }

  /** Whether there is memory for what a request would add to its group. */
  admits(groupId: string, input: Input): boolean {
    return this.#memory.admits(groupId, this.#groups.get(groupId), input)
  }

  /** Runs a step of a group, and creates the group if necessary. Returns the response directly if this step produces
   *  it, as happens for most heartbeats. Otherwise returns a promise that a later step resolves. */
  ask<T extends object>(groupId: string, makeInput: (token: Token) => Input): T | Promise<T> {
    const token = ++this.#lastToken
    let answered: T | null = null
    let tell = (response: T): void => {
      answered = response
    }
    this.#parked.set(token, response => tell(response))
    this.run(this.#groups.get(groupId) ?? this.#make(groupId), makeInput(token))
    if (answered !== null) return answered
    return new Promise<T>(resolve => {
      tell = resolve
    })
  }

  run(group: ClassicGroup, input: Input): void {
    const growth = growthOf(group, input)
    const now = this.#owner.now()
    const afterStep = this.#owner.beforeStep(group, input, now)
    this.#perform(group, step(group, input, now, this.#owner.settings))
    afterStep?.()
    // A group is removed if it has no members, no pending joins, and no stored data.
    const isHollow = group.state === 'Empty' && group.generationId === 0 && group.pendingJoins.size === 0
    if (isHollow && !this.#owner.stored(group.groupId)) {
      this.remove(group.groupId)
      return
    }
    if (this.#groups.get(group.groupId) === group) this.#memory.stepped(group, input, growth)
    this.#deadlines.set(group, group.checkAtMs)
    this.#owner.reschedule()
  }

  remove(groupId: string): void {
    const group = this.#groups.get(groupId)
    if (!group) return
    this.#groups.delete(groupId)
    this.#memory.remove(groupId)
    this.#deadlines.set(group, Infinity)
  }

  judge(nowMs: number): void {
    for (const group of this.#deadlines.takeDue(nowMs)) this.run(group, { kind: 'ticked' })
  }

  /** Answers all waiting requests. */
  close(errorCode: number): void {
    this.#isClosed = true
    for (const group of this.#groups.values()) this.#resign(group, errorCode)
    for (const groupId of this.#groups.keys()) this.#memory.remove(groupId)
    this.#groups.clear()
  }

  #start(group: ClassicGroup): void {
    // A stored generation has members but no leader only if a consumer group was downgraded to a classic group.
    const isDowngraded = group.members.size > 0 && this.#owner.stored(group.groupId)?.leader === null
    this.run(group, { kind: 'loaded', isDowngraded })
  }

  #resign(group: ClassicGroup, errorCode: number): void {
    this.#perform(group, step(group, { kind: 'resigned', errorCode }, this.#owner.now(), this.#owner.settings))
  }

  #make(groupId: string): ClassicGroup {
    const stored = this.#owner.stored(groupId)
    const group = stored ? groupFrom(groupId, stored) : createGroup(groupId, this.#owner.now().wallMs)
    this.#groups.set(groupId, group)
    return group
  }

  /** Performs effects in order. If a response comes after a record in the list, the response is sent when the record
   *  has been committed. If the record cannot be committed, the response contains the error. */
  #perform(group: ClassicGroup, effects: readonly Effect[]): void {
    let before: Promise<number> | null = null
    for (const effect of effects) {
      switch (effect.kind) {
        case 'response': {
          const { token, response } = effect
          if (before) {
            void before.then(errorCode =>
              this.#response(token, errorCode === ErrorCode.NONE ? response : { ...response, errorCode })
            )
          } else this.#response(token, response)
          break
        }
        case 'store':
          before = this.#store(group, effect)
          break
        case 'store-static-ids': {
          const stored = this.#owner.stored(group.groupId)
          const current = stored && withCurrentIds(stored, group)
          if (current) before = this.#owner.store(group.groupId, current, [])
          break
        }
        case 'changed': {
          const { partition, logger } = this.#owner
          const { from, to, reason } = effect
          const { groupId, generationId, members } = group
          logger.info({ partition, groupId, generationId, members: members.size, from, to, reason }, 'group-changed')
          break
        }
        default:
          effect satisfies never
      }
    }
  }

  #response(token: Token, response: object): void {
    const resolve = this.#parked.get(token)
    this.#parked.delete(token)
    resolve?.(response as never)
  }

  async #store(group: ClassicGroup, { ticket, value, offsets }: Extract<Effect, { kind: 'store' }>): Promise<number> {
    const errorCode = await this.#owner.store(group.groupId, value, offsets)
    if (this.#isClosed) return errorCode
    const isStored = errorCode === ErrorCode.NONE
    this.run(group, isStored ? { kind: 'stored', ticket } : { kind: 'store-failed', ticket, errorCode })
    return errorCode
  }
}
