// The calls that a step can make from a timer, a handler, a callback or a listener. None of them rejects.
import { ignore } from '../../../../clients/cluster/waiting.ts'
import { TICK_MS } from '../checks/group.ts'
import { keyOf, type Place } from '../checks/ledger.ts'
import type { TABLES } from '../plan/options.ts'
import { type CallStep, SCRATCH, TOPICS } from '../plan/plan.ts'
import { retriesMsOf } from '../plan/times.ts'
import { ADMIN_CALLS } from './admin-calls.ts'
import type { Instance } from './instance.ts'
import { withWrongValue } from './option-values.ts'
import { replay } from './replays.ts'

export interface CallKind {
  readonly needs: 'producer' | 'consumer' | 'worker' | 'admin' | 'replay'
  /** For `CallStep.options`. */
  readonly table?: keyof typeof TABLES
  /** Whether the step may have the fields `wrong` and `ms`. */
  readonly takesWrong?: boolean
  readonly isUndone?: boolean
  make(instance: Instance, step: CallStep): unknown
}

/** An admin call may need metadata and then its own request, each with all retries, and may wait for the other brokers. */
const ADMIN = { requests: 2, waitMs: 3000 }

function withWrongArgument(instance: Instance, client: object, method: string, args: unknown[], step: CallStep): void {
  const given = withWrongValue(args, step.n ?? 0, step.wrong)
  const call = () => Reflect.get(client, method).apply(client, given)
  instance.inBackground(instance.machine.call(`${method}(${JSON.stringify(given)})`, { mayFail: true }, call))
}

function placeOf({ reader, site }: Instance, n = 0): Place | undefined {
  const places = reader!.part.topics.flatMap(topic => site.placesOf(topic))
  return reader!.isRunning && reader!.status().state !== 'stopped' ? places[n % places.length] : undefined
}

function send(isBatch: boolean): CallKind {
  const make = (instance: Instance, step: CallStep): void => {
    const { writer, service } = instance
    const { topic, send: options } = service.producer!
    const record = {
      topic: SCRATCH,
      acks: -1,
      messages: [{ key: 'k', value: 'v', partition: 0, headers: { h: 'v' }, timestamp: '1' }]
    }
    if (step.wrong !== undefined) withWrongArgument(instance, writer!.producer, 'send', [record], step)
    else if (writer!.isConnected)
      instance.inBackground(
        writer!.write({ topic, messages: writer!.messages(topic, 1 + (step.n ?? 0)), options, isBatch })
      )
  }
  return { needs: 'producer', takesWrong: true, make }
}

/** Seeks in one partition, or in all of them. */
function seek(instance: Instance, step: CallStep): void {
  const { reader, site } = instance
  const { n = 0, wrong } = step
  const place = placeOf(instance, n)
  if (wrong !== undefined)
    withWrongArgument(instance, reader!.consumer, 'seek', [{ topic: SCRATCH, partition: 0, offset: '0' }], step)
  else if (place !== undefined)
    for (const each of n % 3 === 0 ? [place] : reader!.part.topics.flatMap(topic => site.placesOf(topic)))
      seekIn(instance, each, step)
}

function seekIn(instance: Instance, place: Place, step: CallStep): void {
  const { reader, site, machine } = instance
  // A seek would repeat or skip receipts, and its offset must be one of the topic that the consumer knows.
  const isTransactional = reader!.part.commits === 'transaction' || reader!.part.commits === 'later'
  const leader = site.leaderOf(place)
  if (!leader || isTransactional || !site.ledger.isSameSince(place.topic, instance.startedMs)) return
  const { state, partitions } = reader!.status()
  const isOwner = partitions.some(each => keyOf(each) === keyOf(place))
  const targets = [
    -2,
    leader.logStartOffset,
    Math.floor((leader.logStartOffset + leader.lastStableOffset) / 2),
    ...(isOwner ? [-1] : [])
  ]
  const offset = targets[Math.floor((step.n ?? 0) / 4) % targets.length]!
  reader!.group.sought(place, offset, isOwner && reader!.group.members.size === 1)
  reader!.positions.sought(place)
  reader!.sequence.sought(place, isOwner && state === 'running' ? offset : -1)
  machine.transfer.restart()
  // With KIP-848, a member is running during the rebalance that calls its listeners and callbacks.
  const mayBeRebalancing = state !== 'running' || step.from === 'listener' || step.from === 'callback'
  // Its first partitions may be those of a killed predecessor, so its seeks wait for them.
  const mayAwaitPartitions = reader!.part.options?.groupProtocol === 'consumer' && partitions.length === 0
  if (isOwner || mayBeRebalancing || mayAwaitPartitions) reader!.group.commits.mayRewind(place, offset)
  machine
    .call(`seek to ${keyOf(place)}@${offset}`, {}, () => reader!.consumer.seek({ ...place, offset: String(offset) }))
    .catch(ignore)
}

function pause(instance: Instance, step: CallStep): void {
  const { reader, machine } = instance
  const { consumer } = reader!
  const place = placeOf(instance, step.n)
  if (step.wrong !== undefined)
    withWrongArgument(instance, consumer, 'pause', [[{ topic: SCRATCH, partitions: [0] }]], step)
  if (place === undefined || step.wrong !== undefined) return
  const selection = [
    (step.n ?? 0) % 3 === 0 ? { topic: place.topic } : { topic: place.topic, partitions: [place.partition] }
  ]
  machine.call('pause', {}, () => consumer.pause(selection)).catch(ignore)
  machine.call('paused', {}, () => consumer.paused()).catch(ignore)
  reader!.resumeAfter(step.ms ?? 0, () => consumer.resume(selection))
}

async function commitPositions(instance: Instance, step: CallStep): Promise<void> {
  const { reader } = instance
  if (step.wrong !== undefined)
    return withWrongArgument(
      instance,
      reader!.consumer,
      'commitOffsets',
      [[{ topic: SCRATCH, partition: 0, offset: '0', metadata: 'm' }]],
      step
    )
  if (!reader!.isRunning || reader!.part.commits !== 'manually') return
  const located = reader!.status().partitions.filter(each => each.position !== null)
  const positions = located.map(each => ({ ...each, offset: Number(each.position) }))
  // A running handler may already have committed its record.
  for (const each of positions) reader!.group.commits.mayRewind(each, each.offset)
  await reader!.commit(positions)
}

function endAndRun(method: 'stop' | 'disconnect'): CallKind {
  const make = async (instance: Instance, { from, ms = 0, n = 0 }: CallStep): Promise<void> => {
    const { reader, machine } = instance
    if (!reader!.isRunning) return
    // A callback must not await the call.
    const isAwaited = from === 'handler' && n % 2 === 0
    const resume = async (): Promise<void> => {
      await machine.wait(ms)
      // The call has not waited for that handler.
      while (isAwaited && reader!.isWorking) await machine.wait(TICK_MS)
      const expectation = { retriesMs: instance.times.connectRetriesMs, mayFail: () => instance.isStopping }
      if (method === 'disconnect' && !instance.isStopping)
        await machine.call('consumer.connect', expectation, () => reader!.consumer.connect())
      await reader!.run()
    }
    const endThenResume = async (): Promise<void> => {
      await reader!.end(method).catch(ignore)
      resume().catch(error => instance.exit(`it could not resume: ${error}`))
    }
    if (isAwaited) instance.supervisor.handlers!.awaitsStop(machine)
    if (isAwaited) await endThenResume()
    else void endThenResume()
  }
  return { needs: 'consumer', isUndone: true, make }
}

function adminCall(method: keyof typeof ADMIN_CALLS): CallKind {
  const { args, mayFail, changesOffsets } = ADMIN_CALLS[method]
  const make = (instance: Instance, step: CallStep): void => {
    const { machine, site, supervisor } = instance
    const n = step.n ?? 0
    const groups = supervisor.all.flatMap(each => each.group ?? [])
    const group = groups[n % groups.length]
    const call = async (): Promise<unknown> => {
      const { admin } = instance
      if (step.wrong !== undefined) return withWrongArgument(instance, admin, method, args('unknown', n), step)
      // As in kafkajs, `connect()` has the client's `retry`, and not the admin's.
      const waitMs = ADMIN.waitMs + (method === 'connect' ? instance.times.connectRetriesMs : 0)
      const limitMs = (startedMs: number) => ADMIN.requests * instance.retriesMs('admin', startedMs) + waitMs
      const work = () => Reflect.apply(admin[method], admin, args(group?.groupId ?? 'unknown', n))
      // Another process can delete a new topic before its creator has seen the leaders.
      const mayBeDeleted = (error: Error): boolean =>
        error.name === 'KafkaJSTimeout' &&
        method === 'createTopics' &&
        site.plan.steps.some(each => each.do === 'call' && each.call === 'admin.deleteTopics')
      // A topic with three replicas needs three nodes.
      const isRefused = (error: Error): boolean =>
        error.name === 'KafkaJSAggregateError' && !site.isCalmSince(site.nowMs)
      const retriesMs = Math.min(
        retriesMsOf(instance.service, 'admin'),
        method === 'connect' ? instance.times.connectRetriesMs : Number.POSITIVE_INFINITY
      )
      const isExcused = (error: Error): boolean => mayBeDeleted(error) || isRefused(error)
      const expectation = { limitMs, retriesMs, mayFail: mayFail ?? isExcused, needsBroker: true }
      return await machine.call(`admin.${method}`, expectation, work)
    }
    const change = async (): Promise<void> => {
      const forget = () => TOPICS.map(topic => group?.forget(topic))
      site.hasChangedOffsets = true
      forget()
      await site.change(() => call().then(ignore, ignore))
      forget()
    }
    // As in kafkajs, an unknown topic is retried, which would then take hours.
    if (mayFail && retriesMsOf(instance.service, 'admin') > 60_000) return
    if (!changesOffsets || step.wrong !== undefined) instance.inBackground(call())
    // During a fault, the request could take effect at any later time.
    else if (machine.isCalmSince(site.nowMs) && !machine.hasMistake) instance.inBackground(change())
  }
  return { needs: 'admin', takesWrong: true, make }
}

const ADMIN_METHODS = Object.keys(ADMIN_CALLS) as (keyof typeof ADMIN_CALLS)[]
const OF_ADMIN = Object.fromEntries(ADMIN_METHODS.map(method => [`admin.${method}`, adminCall(method)]))

export type CallName =
  | `admin.${keyof typeof ADMIN_CALLS}`
  | `producer.${'send' | 'sendBatch'}`
  | `consumer.${'seek' | 'pause' | 'commitOffsets' | 'stop' | 'disconnect' | 'describeGroup'}`
  | 'kafka.replay'
  | 'queue.addAll'

export const CALLS: Readonly<Record<CallName, CallKind>> = {
  ...(OF_ADMIN as Record<`admin.${keyof typeof ADMIN_CALLS}`, CallKind>),
  'producer.send': send(false),
  'producer.sendBatch': send(true),
  'consumer.seek': { needs: 'consumer', takesWrong: true, make: seek },
  'consumer.pause': { needs: 'consumer', takesWrong: true, isUndone: true, make: pause },
  'consumer.commitOffsets': { needs: 'consumer', takesWrong: true, make: commitPositions },
  'consumer.stop': endAndRun('stop'),
  'consumer.disconnect': endAndRun('disconnect'),
  'consumer.describeGroup': {
    needs: 'consumer',
    make: instance => {
      const { reader, machine } = instance
      const { nowMs } = instance.site
      // A crash closes the connections before its event is emitted.
      const isEnding = () => ['stopping', 'restarting', 'crashed'].includes(reader!.status().state)
      const mayFail = () => !reader!.isRunning || reader!.endedMs >= nowMs || isEnding()
      const expectation = { mayFail, retriesMs: retriesMsOf(instance.service, 'consumer', true) }
      if (reader!.isRunning)
        instance.inBackground(machine.call('describeGroup', expectation, () => reader!.consumer.describeGroup()))
    }
  },
  'kafka.replay': {
    needs: 'replay',
    table: 'replay',
    takesWrong: true,
    make: (instance, step) => instance.inBackground(replay(instance, step))
  },
  'queue.addAll': {
    needs: 'worker',
    table: 'add',
    make: (instance, { n = 0, options }) => instance.inBackground(instance.worker!.add(n % 2 === 0 ? 1 : n, options))
  }
}
