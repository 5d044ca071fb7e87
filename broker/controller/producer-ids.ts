// Assigns producer ids from blocks that this broker gets from the controller. Every id in the cluster is therefore
// unique (KIP-730). When a block is used up, the broker sends one request for the next block, and all producers that
// need an id wait for the response.
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'
import type { ProducerIdBlock } from '../../replication/controller/elections/leaders.ts'

type Block = Pick<ProducerIdBlock, 'errorCode' | 'producerIdStart' | 'producerIdLen'>

export class ProducerIds {
  readonly #allocate: () => Promise<Block>
  #next = 0
  #left = 0
  #lowest = 0
  #asking: Promise<number> | null = null

  constructor(allocate: () => Promise<Block>) {
    this.#allocate = allocate
  }

  /**
   * Returns a new producer id. If no block of ids can be obtained from the controller, returns a retriable error code
   * (RPCProducerIdManager.java).
   */
  async next(): Promise<{ readonly errorCode: number; readonly producerId: number }> {
    while (this.#left === 0 || this.#next < this.#lowest) {
      this.#asking ??= this.#ask()
      const errorCode = await this.#asking
      if (errorCode !== ErrorCode.NONE) return { errorCode, producerId: -1 }
    }
    this.#left--
    return { errorCode: ErrorCode.NONE, producerId: this.#next++ }
  }

  /** Producers of another cluster have used the ids below this one. */
  skipBelow(producerId: number): void {
    this.#lowest = Math.max(this.#lowest, producerId)
  }

  async #ask(): Promise<number> {
    try {
      const { errorCode, producerIdStart, producerIdLen } = await this.#allocate()
      if (errorCode === ErrorCode.NONE) {
        this.#next = producerIdStart
        this.#left = producerIdLen
      }
      return errorCode === ErrorCode.NONE ? errorCode : ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    } catch (error) {
      if (isFailure(error)) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
      throw error
    } finally {
      this.#asking = null
    }
  }
}
