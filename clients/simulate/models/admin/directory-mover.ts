// An admin client that moves replicas of all topics between the log directories of a broker (KIP-113). A second request
// for a replica that is still moving cancels or redirects the move.

import { ErrorCode } from '../../../../protocol/errors.ts'
import { alterReplicaLogDirs } from '../../../../protocol/messages/alter-replica-log-dirs.ts'
import { describeLogDirs } from '../../../../protocol/messages/describe-log-dirs.ts'
import { unixPath } from '../../../../storage/files/files-memory.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { demandSoon } from '../../checkers/groups/settled.ts'
import { checkOperation } from '../../checkers/operations.ts'
import type { Courier } from '../../world/courier.ts'
import { Stoppable } from '../stoppable.ts'

const VERSIONS = { alter: 2, describe: 4 }
const RESPONSE_TIMEOUT_MS = 3000

interface Replica {
  readonly name: string
  readonly partitionIndex: number
  readonly logDir: string
  readonly isFutureKey: boolean
}

export class DirectoryMover extends Stoppable {
  readonly #courier: Courier
  readonly #directories: readonly string[]
  readonly #rest: number

  /** The pause between two requests is multiplied by `rest`. */
  constructor(courier: Courier, directories: readonly string[], rest: number) {
    super()
    this.#courier = courier
    this.#directories = directories
    this.#rest = rest
  }

  async run(): Promise<void> {
    const { clock, random } = this.#courier.room
    while (!this.isStopping) {
      await pause(clock, Math.min(random.below(2000) * this.#rest, 30_000))
      const nodeId = this.#courier.anyNode()
      const chosen = (await this.#replicasOn(nodeId))?.filter(() => random.below(3) === 0) ?? []
      await this.#move(nodeId, chosen, this.#anyDirectory())
      if (random.below(4) === 0) await this.#move(nodeId, chosen, this.#anyDirectory())
    }
  }

  /** Called after the faults have ended. Checks that all moves finish, and that one broker can then move all its
   *  replicas into one directory. */
  async verify(): Promise<void> {
    const { clock, bootstrap } = this.#courier.room
    const lastId = this.#courier.anyNode()
    const target = this.#anyDirectory()
    for (const nodeId of bootstrap.keys()) {
      await demandSoon(clock, 'moves-end', async () => {
        const replicas = await this.#replicasOn(nodeId)
        if (replicas === null) return `node ${nodeId} does not describe its directories`
        const left = replicas.filter(
          ({ isFutureKey, logDir }) => isFutureKey || (nodeId === lastId && unixPath(logDir) !== target)
        )
        if (left.length === 0) return null
        if (!left.some(each => each.isFutureKey)) await this.#move(nodeId, left, target)
        return `node ${nodeId} still has ${JSON.stringify(left[0])}`
      })
    }
  }

  async #replicasOn(nodeId: number): Promise<Replica[] | null> {
    const answer = await this.#courier.ask(
      nodeId,
      describeLogDirs,
      VERSIONS.describe,
      { topics: null },
      RESPONSE_TIMEOUT_MS
    )
    if (answer.kind !== 'answered') return null
    return answer.response.results.flatMap(({ logDir, topics }) =>
      topics.flatMap(({ name, partitions }) => partitions.map(partition => ({ name, logDir, ...partition })))
    )
  }

  async #move(nodeId: number, replicas: readonly Replica[], path: string): Promise<void> {
    const topics = replicas.map(({ name, partitionIndex }) => ({ name, partitions: [partitionIndex] }))
    const request = { dirs: [{ path, topics }] }
    const answer = await this.#courier.ask(nodeId, alterReplicaLogDirs, VERSIONS.alter, request, RESPONSE_TIMEOUT_MS)
    if (answer.kind !== 'answered') return
    for (const { errorCode } of answer.response.results.flatMap(each => each.partitions)) {
      checkOperation('AlterReplicaLogDirs', errorCode, [ErrorCode.REPLICA_NOT_AVAILABLE])
    }
  }

  #anyDirectory(): string {
    return this.#directories[this.#courier.room.random.below(this.#directories.length)]!
  }
}
