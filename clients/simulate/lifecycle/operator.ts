// Does what `moldau cluster replace`, `cluster drain --remove`, `quorum add`, `quorum recover` and `topic elect --unclean`
// do, with the code of these commands.
import { loadConfig } from '../../../broker/config/config.ts'
import {
  isNewer,
  previewRecovery,
  type Recovery,
  type RecoveryOptions,
  recoverQuorum
} from '../../../broker/startup/recover-quorum.ts'
import { ignoreFailure, isFailure } from '../../../protocol/failure.ts'
import { electLeaders } from '../../../protocol/messages/elect-leaders.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Goal } from '../../operations/balance/layout.ts'
import { checkNodes, performStep, removalSteps } from '../../operations/balance/membership.ts'
import { rebalance } from '../../operations/balance/run.ts'
import { addVoter } from '../../operations/requests/quorum.ts'
import type { Requests } from '../../operations/requests/remote.ts'
import { requestsOf } from '../models/admin/balancer.ts'
import { Courier, type Room } from '../world/courier.ts'
import { MEMORY } from '../world/node.ts'
import { Violation } from '../world/violation.ts'
import type { SimClient } from '../world/world.ts'
import type { NamedPartition } from './fleet.ts'
import type { Machine } from './machine.ts'

/** A command can meet a change of the controller, which it has often caused itself. The operator then repeats it. */
const ATTEMPTS = 3
const RETRY_MS = 3000
const MOVE_RATE = 50_000_000
const MEASURE_MS = 500
const UNCLEAN = 1

export class Operator {
  readonly #client: SimClient
  readonly #room: Room
  #runs = 0

  constructor(client: SimClient, room: Room) {
    this.#client = client
    this.#room = room
  }

  /** Replaces or drains a node through the broker `via`. The node is unregistered only if it has stopped. */
  async reach(goal: Goal, via: Machine): Promise<void> {
    await this.#command(JSON.stringify(goal), via, async remote => {
      await checkNodes(remote, goal)
      const planned = await removalSteps(remote, goal, [])
      const ofVoters = planned.filter(({ action }) => goal.kind === 'replace' && action.endsWith('voter'))
      const beforeMoves = async (): Promise<void> => {
        for (const step of ofVoters) await performStep(remote, goal, step)
      }
      const options = { goal, runId: `simulated-${this.#runs++}`, rate: MOVE_RATE, measureMs: MEASURE_MS, beforeMoves }
      await rebalance({ remote, clock: this.#room.clock }, options)
      for (const step of await removalSteps(remote, goal, planned)) await performStep(remote, goal, step)
    })
  }

  async addVoter(machine: Machine): Promise<void> {
    await this.#command(`quorum add ${machine.id}`, machine, remote =>
      remote.persist(() => addVoter(remote, machine.id))
    )
  }

  async electUnclean(partitions: readonly NamedPartition[], via: Machine): Promise<void> {
    const topicPartitions = [...Map.groupBy(partitions, each => each.topic)].map(([topic, ofTopic]) => ({
      topic,
      partitions: ofTopic.map(each => each.index)
    }))
    await this.#command('topic elect --unclean', via, remote =>
      remote.any(electLeaders, { electionType: UNCLEAN, topicPartitions, timeoutMs: RETRY_MS })
    )
  }

  /** Makes the stopped survivor with the newest metadata the only voter. Returns false if none has any metadata. */
  async recover(survivors: readonly Machine[]): Promise<boolean> {
    let newest: { options: RecoveryOptions; preview: Recovery } | null = null
    for (const machine of survivors) {
      const options = await this.#accessTo(machine)
      const preview = await previewRecovery(options).catch(ignoreFailure)
      if (preview !== null && (newest === null || isNewer(preview.end, newest.preview.end)))
        newest = { options, preview }
    }
    if (newest !== null) {
      const { image, voters } = newest.preview
      const known = [...image.brokers.keys(), ...voters.map(each => each.nodeId)]
      const lostNodes = known.filter(id => !survivors.some(each => each.id === id))
      await recoverQuorum({ ...newest.options, lostNodes }, async () => {})
    }
    for (const { node } of survivors) node.disk.processDied()
    return newest !== null
  }

  async #accessTo({ node, settings }: Machine): Promise<RecoveryOptions> {
    const { process, clock, random } = this.#client
    const set = Object.entries(settings).map(([key, value]) => `${key}=${value}`)
    return { config: loadConfig({ set }, MEMORY).config, clock, random, ...(await node.disk.attach(process)) }
  }

  async #command(name: string, via: Machine, work: (remote: Requests) => Promise<unknown>): Promise<void> {
    const bootstrap = new Map([[via.id, this.#room.bootstrap.get(via.id)!]])
    for (let attempt = 1; ; attempt++) {
      const courier = new Courier({ ...this.#room, bootstrap }, 'operator')
      try {
        await courier.refresh()
        await work(requestsOf(courier))
        return
      } catch (error) {
        if (!isFailure(error)) throw error
        if (attempt === ATTEMPTS)
          throw new Violation('operations', `${name} has failed ${attempt} times: ${error.message}`)
      } finally {
        courier.close()
      }
      await pause(this.#room.clock, RETRY_MS)
    }
  }
}
