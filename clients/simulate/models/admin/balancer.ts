// Runs the code of `moldau cluster balance` against a simulated cluster without faults.
import { MoldauError } from '../../../../protocol/failure.ts'
import { metadata } from '../../../../protocol/messages/metadata.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { rebalance } from '../../../operations/balance/run.ts'
import type { Requests } from '../../../operations/requests/remote.ts'
import type { Courier } from '../../world/courier.ts'

const RESPONSE_TIMEOUT_MS = 10_000
const ATTEMPTS = 20

export async function balance(courier: Courier): Promise<void> {
  const access = { remote: requestsOf(courier), clock: courier.room.clock }
  await rebalance(access, { goal: { kind: 'balance' }, runId: 'simulated', rate: 100_000, measureMs: 500 })
}

export function requestsOf(courier: Courier): Requests {
  const bootstrapId = courier.anyNode()
  const to: Requests['to'] = async (nodeId, api, request, { upTo = api.versions[1] } = {}) => {
    const answer = await courier.ask(nodeId, api, upTo, request, RESPONSE_TIMEOUT_MS)
    if (answer.kind !== 'answered') throw new MoldauError('ERR_DISCONNECTED', `broker ${nodeId} does not respond`)
    return answer.response
  }
  return {
    to,
    any: (api, request, options) => to(bootstrapId, api, request, options),
    metadata: topics => to(bootstrapId, metadata, { topics: topics?.map(name => ({ name })) ?? null }),
    persist: async operation => {
      for (let attempt = 1; ; attempt++) {
        try {
          return await operation()
        } catch (error) {
          if (attempt === ATTEMPTS) throw error
          await pause(courier.room.clock, 200)
        }
      }
    }
  }
}
