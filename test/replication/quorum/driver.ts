// Runs one node of a quorum for tests. The test determines the inputs and the time, and gets every effect.
import { ZERO_UUID } from '../../../protocol/types.ts'
import type { QuorumOptions } from '../../../replication/quorum/state.ts'
import { createQuorum, type Effect, type Input, nextDeadlineMs, step } from '../../../replication/quorum/step.ts'
import { staticVoters, voterOf } from '../../../replication/quorum/voters.ts'

export const timeouts = { electionMs: 1000, fetchMs: 2000, backoffMaxMs: 1000 }

/** The directory ids in a request of a node at kraft.version 0. */
export const NO_DIRECTORIES = { candidateDirectoryId: ZERO_UUID, voterDirectoryId: ZERO_UUID }

/** The options of node 1 in a quorum of static voters. */
export function optionsOf(voters: number): QuorumOptions {
  const voterSet = staticVoters(Array.from({ length: voters }, (_, index) => voterOf(index + 1, ZERO_UUID, [])))
  return { nodeId: 1, directoryId: ZERO_UUID, isController: true, voterSet, timeouts, stored: null, isFormatted: true }
}

/** Node 1 of a quorum with the given number of voters. */
export class Node {
  readonly quorum
  nowMs = 0
  chance = 0.5
  #token = 0

  constructor(voters: number, options: Partial<QuorumOptions> = {}, logEndOffset = 0, lastEpoch = 0) {
    this.quorum = createQuorum({ ...optionsOf(voters), ...options })
    this.started = this.take({ kind: 'started', logEndOffset, lastEpoch })
  }

  readonly started: Effect[]

  take(input: Input): Effect[] {
    return step(this.quorum, input, { nowMs: this.nowMs, chance: this.chance })
  }

  /** Advances the clock to the next deadline. */
  tick(): Effect[] {
    this.nowMs = Math.max(this.nowMs, nextDeadlineMs(this.quorum))
    return this.take({ kind: 'ticked' })
  }

  asked(candidateId: number, epoch: number, isPreVote: boolean, lastOffset = 0, lastOffsetEpoch = 0): Effect[] {
    const token = this.#token++
    return this.take({
      kind: 'vote-requested',
      ...NO_DIRECTORIES,
      token,
      candidateId,
      epoch,
      lastOffset,
      lastOffsetEpoch,
      isPreVote
    })
  }

  grants(candidateId: number, epoch: number, isPreVote: boolean, lastOffset = 0, lastOffsetEpoch = 0): boolean {
    const response = this.asked(candidateId, epoch, isPreVote, lastOffset, lastOffsetEpoch).at(-1)
    return response?.kind === 'response' && response.isGranted
  }

  answered(from: number, isGranted: boolean, leaderId = -1, epoch = this.quorum.epoch): Effect[] {
    const { epoch: requestEpoch, role } = this.quorum
    const isPreVote = role.kind !== 'candidate'
    return this.take({ kind: 'vote-answered', from, requestEpoch, isPreVote, epoch, leaderId, isGranted })
  }

  begun(leaderId: number, epoch: number): Effect[] {
    return this.take({ kind: 'begin-requested', ...NO_DIRECTORIES, token: this.#token++, leaderId, epoch })
  }

  ended(leaderId: number, epoch: number, preferredSuccessors: number[]): Effect[] {
    return this.take({ kind: 'end-requested', token: this.#token++, leaderId, epoch, preferredSuccessors })
  }

  fetchAnswered(highWatermark: number): Effect[] {
    const { epoch, leaderId } = this.quorum
    return this.take({ kind: 'fetch-answered', from: leaderId, epoch, highWatermark })
  }

  fetched(by: number, from: number, directoryId = ZERO_UUID): Effect[] {
    return this.take({ kind: 'fetched', by, directoryId, from, highWatermark: -1 })
  }

  get role(): string {
    return this.quorum.role.kind
  }
}

export const kinds = (effects: readonly Effect[]) => effects.map(({ kind }) => kind)
export const store = (epoch: number, leaderId: number, votedId: number): Effect => ({
  kind: 'store',
  epoch,
  leaderId,
  votedId,
  votedDirectoryId: ZERO_UUID
})
export const advance = (to: number): Effect => ({ kind: 'advance-high-watermark', to })
