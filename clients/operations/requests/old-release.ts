// Refuses a broker of a release before the previous one, which would ignore fields of a command's requests in silence.
import { isBefore } from '../../../broker/features/rollback/releases.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { oldReleaseRefusal, PREVIOUS_RELEASE } from '../../../protocol/previous-release.ts'
import { unlessFailure } from './denied.ts'
import type { Remote } from './remote.ts'

/** Apache Kafka tells no version, and moldau tells it only to a user with Describe on the cluster. */
export async function refuseOldRelease(remote: Remote): Promise<void> {
  const asked = remote.persist(() => remote.any(describeCluster, { includeMeasures: true }))
  const response = await unlessFailure('ERR_UNSUPPORTED_VERSION', asked, null)
  const broker = response?.measures[0]
  if (broker && isBefore(broker.version, PREVIOUS_RELEASE))
    throw new MoldauError('ERR_UNSUPPORTED_VERSION', oldReleaseRefusal(`broker ${broker.brokerId}`))
}
