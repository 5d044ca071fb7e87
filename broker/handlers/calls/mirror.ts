// The requests of `moldau mirror`.
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import { parseMirrorRequest } from '../../features/mirror/request-checks.ts'
import { carryOut } from '../../features/mirror/requests.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Services } from '../base/services.ts'
import type { Needed } from './call.ts'

type MirrorNeeds = Pick<Services, 'mirrors' | 'softDeletedTopics'>
type MirrorResponse = ResponseOf<typeof describeCluster>['mirrorResponse'][number]

const STATUS_BYTES_MAX = 1024

/** Nothing but a short request is parsed before its sender's permissions are known. */
export function mirrorPermissionsFor(json: Buffer): readonly Needed[] {
  const onlyLooks = json.length <= STATUS_BYTES_MAX && isStatus(json)
  return onlyLooks ? ['describe'] : ['describe', 'alter', 'alterConfigs', 'create']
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
  { mirrors, softDeletedTopics }: MirrorNeeds
): Promise<MirrorResponse> {
  try {
    if (context.listener !== 'broker') throw new MoldauError('ERR_USAGE', 'this is a controller; connect to a broker')
    const report = await carryOut(mirrors, parseMirrorRequest(json), softDeletedTopics.keepingFor(context))
    return { failure: null, message: '', report: Buffer.from(JSON.stringify(report)) }
  } catch (error) {
    if (!isFailure(error)) throw error
    return { failure: error.code, message: error.message, report: Buffer.alloc(0) }
  }
}
