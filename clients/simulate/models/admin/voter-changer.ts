// An admin client that adds and removes voters during the faults, often two at once. It replaces voters that have lost
// their disk, and gives brokers the role of a controller or takes that role away.

import { ErrorCode } from '../../../../protocol/errors.ts'
import { addRaftVoter } from '../../../../protocol/messages/add-raft-voter.ts'
import { removeRaftVoter } from '../../../../protocol/messages/remove-raft-voter.ts'
import { updateFeatures } from '../../../../protocol/messages/update-features.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { demandSoon } from '../../checkers/groups/settled.ts'
import { checkOperation } from '../../checkers/operations.ts'
import { directoryOfVoter, idOfVoter, type VoterKey } from '../../checkers/replicas/voter-keys.ts'
import type { Voters } from '../../checkers/voters.ts'
import type { Answer, Courier } from '../../world/courier.ts'
import { LEAST_FOR_LOSS } from '../../world/fault-kinds.ts'
import { CONTROLLER_PORT, hostOf } from '../../world/layout.ts'
import type { SimNode } from '../../world/node.ts'
import { askUntil } from '../delivery.ts'
import { Stoppable } from '../stoppable.ts'

const TIMEOUT_MS = 3000
const RESPONSE_TIMEOUT_MS = 4000
/** A request with an unknown outcome counts as pending until the cluster has been healthy for this long. */
const DOUBT_MS = 5000
const REFUSALS: readonly number[] = [ErrorCode.DUPLICATE_VOTER, ErrorCode.VOTER_NOT_FOUND, ErrorCode.INVALID_REQUEST]

export interface VoterChangerOptions {
  /** Two clients, because a broker handles the requests of one connection in order. */
  readonly couriers: readonly [Courier, Courier]
  readonly voters: Voters
  readonly candidates: readonly SimNode[]
  /** The pause between two changes is multiplied by this number. */
  readonly rest: number
  readonly isDiskDamaged: () => boolean
  readonly restart: (node: SimNode) => void
}

export class VoterChanger extends Stoppable {
  readonly #o: VoterChangerOptions
  /** The requests that may still take effect, each with the time at which the request ended. */
  readonly #open = new Set<{ readonly key: VoterKey; endedMs: number }>()
  #troubleMs = 0
  readonly counts = { roleChanges: 0, votersReplaced: 0 }

  constructor(options: VoterChangerOptions) {
    super()
    this.#o = options
  }

  /** True if the quorum keeps its majority after the loss of any one node, for every outcome of pending requests. */
  get survivesLoss(): boolean {
    return this.#lost().length === 0 && this.#certain().length >= LEAST_FOR_LOSS
  }

  /** Called at regular times. */
  tick(isWhole: boolean): void {
    const nowMs = this.#nowMs
    if (!isWhole) this.#troubleMs = nowMs
    for (const request of this.#open) {
      if (nowMs > Math.max(this.#troubleMs, request.endedMs) + DOUBT_MS) this.#open.delete(request)
    }
  }

  async run(): Promise<void> {
    const { couriers, rest } = this.#o
    const { clock, random } = couriers[0].room
    await this.#upgrade()
    while (!this.isStopping) {
      if (random.below(6) === 0) this.#changeRole()
      await Promise.all(couriers.slice(random.below(2)).map(courier => this.#change(courier)))
      await pause(clock, Math.min(200 + random.below(3000) * rest, 30_000))
    }
  }

  /** Called after the faults have ended. Checks that every voter that has lost its disk can be removed, and that every
   *  controller can be added. */
  verify(): Promise<void> {
    const [courier] = this.#o.couriers
    return demandSoon(courier.room.clock, 'progress', async () => {
      const [lost] = this.#lost()
      const [spare] = this.#spares()
      if (lost !== undefined) return `removing the voter ${lost} gives ${await this.#remove(courier, lost)}`
      return spare === undefined ? null : `adding the voter ${spare} gives ${await this.#add(courier, spare)}`
    })
  }

  /** Upgrades to kraft.version 1. The voters are then stored in the metadata log, so the voter list is removed from the
   *  settings. */
  async #upgrade(): Promise<void> {
    const { couriers, candidates, voters } = this.#o
    const request = { timeoutMs: TIMEOUT_MS, featureUpdates: [{ feature: 'kraft.version', maxVersionLevel: 1 }] }
    await askUntil(couriers[0], updateFeatures, 2, request, () => voters.committed.length > 0)
    for (const node of candidates) node.plan = { ...node.plan, listsVoters: false }
  }

  async #change(courier: Courier): Promise<void> {
    const { random } = courier.room
    const [lost] = this.#lost()
    if (lost !== undefined) {
      if ((await this.#remove(courier, lost)) === ErrorCode.NONE) this.counts.votersReplaced++
      return
    }
    const certain = this.#certain()
    const spares = this.#spares()
    const least = this.#o.isDiskDamaged() || random.below(4) > 0 ? LEAST_FOR_LOSS : 1
    if (certain.length > least && (spares.length === 0 || random.below(2) === 0)) {
      await this.#remove(courier, certain[random.below(certain.length)]!)
    } else if (spares.length > 0 && (certain.length > 1 || !this.#o.isDiskDamaged())) {
      await this.#add(courier, spares[random.below(spares.length)]!)
    }
  }

  #changeRole(): void {
    const { candidates, voters, couriers, restart } = this.#o
    const used = [...voters.committed, ...[...this.#open].map(({ key }) => key)].map(idOfVoter)
    const free = candidates.filter(({ id, plan, status }) => plan.isBroker && status === 'up' && !used.includes(id))
    const node = free[couriers[0].room.random.below(free.length)]
    if (node === undefined) return
    node.plan = { ...node.plan, isController: !node.plan.isController }
    this.counts.roleChanges++
    restart(node)
  }

  #add(courier: Courier, key: VoterKey): Promise<number> {
    const listeners = [{ name: 'CONTROLLER', host: hostOf(idOfVoter(key)), port: CONTROLLER_PORT }]
    const request = { ...fieldsOf(key), timeoutMs: TIMEOUT_MS, listeners }
    return this.#await(key, courier.askAny(addRaftVoter, 0, request, RESPONSE_TIMEOUT_MS))
  }

  #remove(courier: Courier, key: VoterKey): Promise<number> {
    return this.#await(key, courier.askAny(removeRaftVoter, 0, fieldsOf(key), RESPONSE_TIMEOUT_MS))
  }

  /** Tracks a request to add or remove a voter as pending, and returns the error code of its response. */
  async #await(key: VoterKey, asked: Promise<Answer<typeof addRaftVoter | typeof removeRaftVoter>>): Promise<number> {
    const request = { key, endedMs: Number.POSITIVE_INFINITY }
    this.#open.add(request)
    const answer = await asked
    request.endedMs = this.#nowMs
    const errorCode = answer.kind === 'answered' ? answer.response.errorCode : ErrorCode.REQUEST_TIMED_OUT
    if (errorCode === ErrorCode.NONE || answer.kind === 'unsent') this.#open.delete(request)
    checkOperation(`a change of the voter ${key}`, errorCode, [...REFUSALS, ErrorCode.NOT_LEADER_OR_FOLLOWER])
    return errorCode
  }

  /** Returns the voters whose node has lost its disk. */
  #lost(): VoterKey[] {
    const { voters } = this.#o
    return voters.committed.filter(key => voters.keyOf(idOfVoter(key)) !== key)
  }

  /** Returns the voters that no pending request could change. */
  #certain(): VoterKey[] {
    return this.#o.voters.committed.filter(key => ![...this.#open].some(request => request.key === key))
  }

  /** Running controllers that do not vote. */
  #spares(): VoterKey[] {
    const { candidates, voters } = this.#o
    return candidates
      .filter(({ plan, services }) => plan.isController && services?.config.isController)
      .flatMap(({ id }) => voters.keyOf(id) ?? [])
      .filter(key => !voters.committed.includes(key))
  }

  get #nowMs(): number {
    return this.#o.couriers[0].room.clock.monotonicMs()
  }
}

function fieldsOf(key: VoterKey): { clusterId: null; voterId: number; voterDirectoryId: string } {
  return { clusterId: null, voterId: idOfVoter(key), voterDirectoryId: directoryOfVoter(key) }
}
