// A change that a request has attempted, as an audit rule describes it.
import type { Change } from '../../audit/audit-log.ts'

export interface Attempt extends Change {
  readonly errorCode: number
  /** True if the work goes on after the response. */
  readonly isRunning?: boolean
  /** True if this node was not the leader or coordinator when the request arrived. Any error is then a refusal. */
  readonly isMisdirected?: boolean
}
