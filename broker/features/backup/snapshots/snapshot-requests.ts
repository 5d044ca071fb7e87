// Sends the requests of a snapshot to other brokers. Each is a job there (../jobs.ts), and is repeated until it is done.

import { unpackOutcome } from '../../../../protocol/calls/outcome.ts'
import { errorName } from '../../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { describeCluster } from '../../../../protocol/messages/describe-cluster.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import type { Link } from '../../../coordination/broker-calls.ts'
import type { Job } from '../jobs.ts'
import type { BackupParts } from '../parts.ts'
import { notNow, type SnapshotRequest, WAITS_FOR } from './steps.ts'

const RESPONSE_MS = 5000

type Parts = Pick<BackupParts, 'clock' | 'random' | 'openLink'>

export class SnapshotRequests {
  readonly #o: Parts
  readonly #links = new Map<BrokerId, Link>()
  #isClosed = false

  constructor(o: Parts) {
    this.#o = o
  }

  /** `job` is told what the broker waits for. Rejects with ERR_TIMEOUT if a deadline of the work has passed. */
  async ask<Result>(brokerId: BrokerId, request: SnapshotRequest, job: Job): Promise<Result> {
    const { clock, random } = this.#o
    const jobId = random.uuid()
    const beganMs = clock.monotonicMs()
    while (!this.#isClosed) {
      const { failure, message, report } = await this.#send(brokerId, request, jobId)
      const waitedMs = clock.monotonicMs() - beganMs
      if (failure !== null) {
        // The store reports its timeouts with the same code as its other failures.
        const isTimeout = failure === 'ERR_TIMEOUT' || (failure === 'ERR_REMOTE_STORE' && waitedMs > RESPONSE_MS)
        throw new MoldauError(isTimeout ? 'ERR_TIMEOUT' : 'ERR_REQUEST_FAILED', `broker ${brokerId}: ${message}`)
      }
      if (report !== undefined) return report as Result
      job.reached(message || WAITS_FOR[request.kind])
    }
    throw notNow('the broker is stopping')
  }

  async #send(brokerId: BrokerId, request: SnapshotRequest, jobId: string) {
    const link = this.#links.get(brokerId) ?? this.#o.openLink(brokerId)
    this.#links.set(brokerId, link)
    const storeRequest = [{ action: 'cut', jobId, details: JSON.stringify(request) }] as const
    const response = await link.send(describeCluster, 0, { storeRequest }, RESPONSE_MS).catch(error => {
      if (!isFailure(error) || this.#isClosed) throw error
      throw notNow(`broker ${brokerId} did not respond to the request for ${WAITS_FOR[request.kind]}: ${error.message}`)
    })
    const answer = unpackOutcome(response, 'storeResponse', 'cut')
    if (answer === undefined) throw notNow(`broker ${brokerId}: ${errorName(response.errorCode)}`)
    return answer
  }

  close(): void {
    this.#isClosed = true
    for (const link of this.#links.values()) link.close()
  }
}
