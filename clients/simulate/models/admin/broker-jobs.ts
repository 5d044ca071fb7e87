// Runs the work of a command on some broker, and repeats it after failures. It calls the brokers' code directly, because
// their request handlers load it with `import()`, which takes real time.
import type { Services } from '../../../../broker/handlers/base/services.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { pause } from '../../../../storage/files/pause.ts'
import type { SimNode } from '../../world/node.ts'
import type { SimClient } from '../../world/world.ts'

const RETRY_MS = 500
export const JOB = { check() {}, reached() {} }

export class BrokerJobs {
  /** Why the work that is being repeated has failed. */
  failure: string | null = null

  async persist<T>(nodes: readonly SimNode[], room: SimClient, work: (services: Services) => Promise<T>): Promise<T> {
    for (; ; await pause(room.clock, RETRY_MS)) {
      const { status, process, services } = room.random.pick(nodes)
      if (status !== 'up') continue
      try {
        const result = await new Promise<T>((resolve, reject) => {
          process!.onEnd(() => reject(new MoldauError('ERR_DISCONNECTED', 'the broker has ended')))
          work(services!).then(resolve, reject)
        })
        this.failure = null
        return result
      } catch (error) {
        if (!isFailure(error)) throw error
        this.failure = error.message
      }
    }
  }
}
