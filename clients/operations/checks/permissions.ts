// Warns if the user's permissions let the other checks see only part of the cluster, so that a lack of findings is not
// mistaken for a healthy cluster.
import { ErrorCode } from '../../../protocol/errors.ts'
import { describeLogDirs } from '../../../protocol/messages/describe-log-dirs.ts'
import type { Remote } from '../requests/remote.ts'
import type { Finding } from './finding.ts'

export async function checkPermissions(remote: Remote): Promise<readonly Finding[]> {
  const { errorCode } = await remote.any(describeLogDirs, { topics: [] })
  if (errorCode !== ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return []
  const text =
    'this user may not describe the cluster: voters, clocks, disks, and hidden topics and groups are not checked'
  return [{ level: 'warning', text, advice: 'run moldau doctor as an administrator' }]
}
