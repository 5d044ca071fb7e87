// The requests of `moldau mirror`. They are a field of DescribeCluster, so they take no API key that Kafka could use.
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import { parseMirrorRequest } from '../../mirror/request-checks.ts'
import { carryOut } from '../../mirror/requests.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Services } from '../base/services.ts'

export type MirrorNeeds = Pick<Services, 'mirrors'>
type MirrorResponse = ResponseOf<typeof describeCluster>['mirrorResponse'][number]

const STATUS_BYTES_MAX = 1024

/** Nothing but a short request is parsed before its sender's rights are known. */
export function mirrorRightsFor(json: Buffer) {
  return json.length <= STATUS_BYTES_MAX && isStatus(json)
    ? (['measures'] as const)
    : (['measures', 'restore', 'restoreSettings', 'restoreTopics'] as const)
}

function isStatus(json: Buffer): boolean {
  try {
    return JSON.parse(json.toString()).action === 'status'
  } catch {
    return false
  }
}

export async function mirrorResponseTo(
  json: Buffer,
  context: RequestContext,
  { mirrors }: MirrorNeeds
): Promise<MirrorResponse> {
  try {
    if (context.listener !== 'broker') throw new MoldauError('ERR_USAGE', 'this is a controller; connect to a broker')
    const report = await carryOut(mirrors, parseMirrorRequest(json))
    return { failure: null, message: '', report: Buffer.from(JSON.stringify(report)) }
  } catch (error) {
    if (!isFailure(error)) throw error
    return { failure: error.code, message: error.message, report: Buffer.alloc(0) }
  }
}
