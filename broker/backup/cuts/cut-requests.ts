// Sends the requests of a cut to other brokers. Each is a job there (../jobs.ts), and is repeated until it is done.
import { errorName } from '../../../protocol/errors.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { Link } from '../../coordination/broker-calls.ts'
import type { BackupParts } from '../parts.ts'
import { type CutRequest, notNow } from './steps.ts'

const RESPONSE_MS = 5000

export class CutRequests {
  readonly #o: BackupParts
  readonly #links = new Map<BrokerId, Link>()
  #isClosed = false

  constructor(o: BackupParts) {
    this.#o = o
  }

  /** `check` ends the wait by throwing. */
  async ask<Result>(brokerId: BrokerId, request: CutRequest, check: () => void): Promise<Result> {
    const storeRequest = [{ action: 'cut', jobId: this.#o.random.uuid(), details: JSON.stringify(request) }]
    while (!this.#isClosed) {
      const link = this.#links.get(brokerId) ?? this.#o.openLink(brokerId)
      this.#links.set(brokerId, link)
      const {
        errorCode,
        storeResponse: [answer]
      } = await link.send(describeCluster, 0, { storeRequest }, RESPONSE_MS)
      if (answer?.failure !== null) throw notNow(`broker ${brokerId}: ${answer?.message ?? errorName(errorCode)}`)
      if (answer.report.length > 0) return JSON.parse(answer.report.toString())
      check()
    }
    throw notNow('the broker is stopping')
  }

  close(): void {
    this.#isClosed = true
    for (const link of this.#links.values()) link.close()
  }
}
