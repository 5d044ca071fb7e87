// Loads checks.ts when the first batch for a checked topic arrives.
import type { Refusal } from '../../../../storage/log/write/validate.ts'
import type { BatchCheck } from '../../../partitions/client-appends.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type { Checks, ChecksOptions } from './checks.ts'
import { tryAgain } from './verdicts.ts'

export class LazyChecks implements BatchCheck {
  readonly #options: ChecksOptions
  #checks: Checks | null = null
  #isClosed = false

  constructor(options: ChecksOptions) {
    this.#options = options
  }

  now(partition: Partition, batch: Buffer, decompressed: Buffer | undefined): Refusal | null | 'later' {
    return this.#checks === null ? 'later' : this.#checks.now(partition, batch, decompressed)
  }

  async later(partition: Partition, batch: Buffer, isWanted: () => boolean): Promise<Refusal | null> {
    if (this.#checks === null) {
      const { Checks } = await import('./checks.ts')
      this.#checks ??= new Checks(this.#options)
    }
    return this.#isClosed ? tryAgain('the broker is stopping') : this.#checks.later(partition, batch, isWanted)
  }

  close(): void {
    this.#isClosed = true
    this.#checks?.close()
  }
}
