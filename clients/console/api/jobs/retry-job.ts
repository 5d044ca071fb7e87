// Asks the leader of a job's partition to end the job's backoff.
import { MoldauError } from '../../../../protocol/failure.ts'
import { describeCluster } from '../../../../protocol/messages/describe-cluster.ts'
import { type Remote, throwIfError } from '../../../operations/requests/remote.ts'
import { byLeader } from '../../../operations/requests/topics.ts'
import type { JobPlace, RetryResult } from '../../contract/jobs.ts'

export function retryJob(remote: Remote, group: string, job: JobPlace): Promise<RetryResult> {
  return remote.persist(async () => {
    const [leader] = (await byLeader(remote, [job])).keys()
    const response = await remote.to(leader!, describeCluster, { retryRequest: [{ group, ...job }] })
    const [result] = response.retryResponse
    const { errorCode } = result ?? response
    throwIfError(errorCode, `group ${group}, topic ${job.topic}`)
    if (result === undefined) {
      throw new MoldauError(
        'ERR_UNSUPPORTED_VERSION',
        `ending a backoff needs moldau, and broker ${leader} runs Apache Kafka`
      )
    }
    return { isChanged: result.isChanged }
  })
}
