// Logs that another node denies the requests of this node. Denied requests are retried until the permission is granted, so
// at most one line per API is logged each minute.

import { ErrorCode } from '../../../protocol/errors.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Logger } from '../../runtime/logger.ts'
import { QuietPeriods } from '../../runtime/quiet-periods.ts'

const ADVICE =
  "this node needs ClusterAction on the cluster; add its principal to super.users on all nodes (the other node's log names the principal)"

export class PeerDenials {
  readonly #logger: Logger
  readonly #quiet: QuietPeriods

  constructor({ logger, clock }: { readonly logger: Logger; readonly clock: Clock }) {
    this.#logger = logger
    this.#quiet = new QuietPeriods(clock)
  }

  /**
   * Returns true if the error code is a denial. TOPIC_AUTHORIZATION_FAILED counts too, because a leader uses that code
   * to deny a follower's fetch.
   */
  note(api: string, errorCode: number | undefined, peerId?: BrokerId): boolean {
    const isDenial =
      errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED || errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
    if (isDenial && this.#quiet.mayLog(api)) this.#logger.warn({ api, peerId, advice: ADVICE }, 'denied-by-other-node')
    return isDenial
  }
}
