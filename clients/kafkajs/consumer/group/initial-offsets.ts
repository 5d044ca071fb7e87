// Commits the positions at which a group starts to read, so that a crash before its first commit skips nothing.
// With `autoCommit: false`, the application may never commit, and would return to those positions at every restart. They
// are therefore marked, and withdrawn when handlers have returned without a commit. In doubt, they stay.

import { INITIAL_COMMIT, LATEST } from '../../../../protocol/constants.ts'
import type { RunSettings } from '../settings.ts'
import type { AssignedPartition } from './assigned-partition.ts'
import type { Commits, Position } from './commits.ts'
import { isProvisional } from './start.ts'

/** How long an application has for its first commit, after its first handler has returned. */
const FIRST_COMMIT_MS = 60_000

/** moldau itself may report 0 for a partition that was added. */
const isProgress = (stored: Position): boolean => stored.offset > 0 && !isProvisional(stored)

export class InitialOffsets {
  readonly #settings: RunSettings
  #application: 'unknown' | 'commits' | 'never-commits'
  /** True if a partition of the member may have a marked offset. */
  #hasMarked = false
  #hasTried = false
  #firstHandledMs = Number.POSITIVE_INFINITY
  /** The partitions whose last handler has failed. It may have been about to commit. */
  readonly #failing = new Set<string>()

  constructor(settings: RunSettings) {
    this.#settings = settings
    // An application that flushes at the handover may commit only then.
    const willCommit = settings.onPartitionsRevoked !== undefined
    this.#application = settings.autoCommit || (settings.commitInitialOffsets ?? willCommit) ? 'commits' : 'unknown'
  }

  get areCommitted(): boolean {
    return this.#settings.commitInitialOffsets ?? this.#application !== 'never-commits'
  }

  /** True if the application commits, or shows signs that it will. */
  get expectsCommit(): boolean {
    const hasTransactions = this.#settings.cluster.siblings.producers.size > 0
    return this.#application === 'commits' || (this.#application === 'unknown' && (this.#hasTried || hasTransactions))
  }

  /** Called before a commit of the application, which may fail. */
  noteAttempt(): void {
    this.#hasTried = true
  }

  noteFetched(positions: readonly Position[]): void {
    this.#hasMarked ||= positions.some(each => each.metadata === INITIAL_COMMIT)
    if (this.#application === 'unknown' && positions.some(isProgress)) this.#application = 'commits'
  }

  noteHandler({ key }: AssignedPartition, hasFailed: boolean): void {
    if (this.#application === 'commits') return
    if (hasFailed) {
      this.#failing.add(key)
      return
    }
    this.#failing.delete(key)
    this.#firstHandledMs = Math.min(this.#firstHandledMs, performance.now())
  }

  /** Only within `commits.inOrder`, like the methods below. */
  async store(positions: Position[], commits: Commits): Promise<void> {
    const marked =
      this.#application === 'commits' ? positions : positions.map(each => ({ ...each, metadata: INITIAL_COMMIT }))
    this.#hasMarked ||= marked.some(each => each.metadata === INITIAL_COMMIT)
    await commits.store(marked)
  }

  /** Called after a commit of the application. Commits the starts that were withdrawn or left out. */
  async confirm(partitions: readonly AssignedPartition[], commits: Commits): Promise<void> {
    this.#application = 'commits'
    if (!this.areCommitted) return
    const open = partitions.filter(each => each.uncommittedStart !== undefined)
    const unchanged = open.filter(each => each.uncommittedStart === commits.baseOf(each))
    await commits.store(unchanged.map(each => each.at(each.uncommittedStart!)))
    for (const each of open) each.uncommittedStart = undefined
  }

  /** `isLastChance` is true when the application stops the consumer. */
  isWithdrawalDue(partitions: readonly AssignedPartition[], isLastChance: boolean): boolean {
    if (!this.#hasMarked || this.#application === 'commits') return false
    if (performance.now() < this.#firstHandledMs + (isLastChance ? 0 : FIRST_COMMIT_MS)) return false
    return !partitions.some(each => this.#failing.has(each.key) || (isLastChance && each.buffer.isInUse))
  }

  /** The coordinator is asked first, because the application may commit through another client. */
  async withdraw(partitions: readonly AssignedPartition[], commits: Commits): Promise<void> {
    if (!this.#hasMarked) return
    this.#hasMarked = false
    const { cluster } = this.#settings
    const existing = partitions.filter(each => cluster.leaderOf(each) !== undefined)
    const stored = await commits.fetch(existing)
    const marked = existing.filter(each => stored.get(each.key)?.metadata === INITIAL_COMMIT)
    // The base also shows an aborted transaction.
    const hasCommit = (each: AssignedPartition): boolean => {
      const found = stored.get(each.key)
      if (found === undefined) return true
      return isProvisional(found) ? commits.baseOf(each) > found.offset : isProgress(found)
    }
    if (existing.some(hasCommit)) this.#application = 'commits'
    if (this.#application === 'commits') return
    this.#application = 'never-commits'
    await commits.store(marked.map(each => each.at(LATEST)))
    for (const each of marked) {
      each.uncommittedStart = stored.get(each.key)!.offset
      commits.setBase(each.at(each.uncommittedStart))
    }
  }
}
