// The registration and the heartbeats of a broker. The test simulates the controller. The broker recovers from every
// error. As its previous broker epoch, it reports only an epoch that an earlier process has stored. It sends heartbeats
// even if responses are late, and it can always stop.

import { test } from 'tap'
import { Registration } from '../../../broker/controller/registration.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { MetadataDelta } from '../../../replication/metadata/delta.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { TestClock } from '../../harness/clock.ts'
import { cluster, KAFKA_FEATURES } from '../../replication/controller/cluster.ts'
import { turns } from './fixture.ts'

const { NONE, BROKER_ID_NOT_REGISTERED, STALE_BROKER_EPOCH, DUPLICATE_BROKER_REGISTRATION } = ErrorCode

interface Beat {
  readonly errorCode?: number
  readonly isFenced?: boolean
  readonly shouldShutDown?: boolean
}

const timedOut = () => Promise.reject(new MoldauError('ERR_TIMEOUT', 'nobody'))

class Story {
  readonly clock = new TestClock(0)
  /** All requests in their order: `r<previous epoch>` is a registration and `b<epoch>` is a heartbeat. A `!` means that
   *  the broker asks to shut down. */
  readonly asked: string[] = []
  readonly stored: number[] = []
  /** The controller's next responses to registrations. If the list is empty, the controller responds with NONE. */
  registrations: (number | 'silence')[] = []
  controllerRegistrations: number[] = []
  beats: (Beat | 'silence' | Promise<Beat>)[] = []
  epoch = 10
  isAlone = false
  readonly offline: string[] = []
  looks = 0
  readonly registration = new Registration({
    isBroker: true,
    isController: true,
    channel: {
      registerBroker: ({ previousBrokerEpoch }) => {
        this.asked.push(`r${previousBrokerEpoch}`)
        const errorCode = this.registrations.shift() ?? NONE
        if (errorCode === 'silence') return timedOut()
        return Promise.resolve({ throttleTimeMs: 0, errorCode, brokerEpoch: errorCode === NONE ? ++this.epoch : -1 })
      },
      unregisterOnce: () => {
        this.asked.push('u')
        return timedOut()
      },
      registerController: () => {
        this.asked.push('c')
        const errorCode = this.controllerRegistrations.shift() ?? NONE
        return Promise.resolve({ throttleTimeMs: 0, errorCode, errorMessage: null })
      },
      heartbeat: async ({ brokerEpoch, wantShutDown }) => {
        this.asked.push(`b${brokerEpoch}${wantShutDown ? '!' : ''}`)
        const beat = await (this.beats.shift() ?? {})
        if (beat === 'silence') return timedOut()
        const live = { throttleTimeMs: 0, errorCode: NONE, isCaughtUp: true, isFenced: false, shouldShutDown: false }
        return { ...live, askedLogEnds: [], degraded: [], controllerEpoch: 0, ...beat }
      }
    },
    nodeId: 1,
    clusterId: () => 'c',
    incarnationId: 'i',
    endpoints: [],
    controllerEndPoints: [],
    rack: null,
    machine: null,
    directories: { registered: ['d'], offline: this.offline, cordoned: [] },
    load: () => 0,
    sickness: () => ({ fullLogDirs: [], unreadableReplicas: [] }),
    metadataEndOffset: () => 5,
    clock: this.clock,
    heartbeatIntervalMs: () => 500,
    nameRules: () => Promise.resolve(0),
    previousBrokerEpoch: async () => this.stored.at(-1) ?? 7,
    isAlone: async () => {
      this.looks++
      return this.isAlone
    },
    logger: createLogger({ level: 'silent' }),
    onRegistered: epoch => {
      this.stored.push(epoch)
    }
  })

  async pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= 10) {
      this.clock.advance(10)
      await turns(1)
    }
  }

  async start(): Promise<void> {
    await this.registration.register()
    await this.registration.unfence()
    this.asked.length = 0
  }
}

test('a starting broker registers, is unfenced, and then sends heartbeats at the interval', async t => {
  const story = new Story()
  story.registrations = ['silence', DUPLICATE_BROKER_REGISTRATION]
  const registering = story.registration.register()
  await story.pass(250)
  await registering
  t.strictSame(
    story.asked,
    ['r7', 'r7', 'r7'],
    'registration is repeated without a controller and while the earlier session lasts'
  )
  t.strictSame(story.stored, [11])
  t.equal(story.registration.brokerEpoch, 11)
  story.beats = [{ isFenced: true }, 'silence']
  const unfencing = story.registration.unfence()
  await story.pass(60)
  await unfencing
  t.strictSame(story.asked.slice(3), ['b11', 'b11', 'b11'])
  await story.pass(1600)
  t.strictSame(story.asked.slice(6), ['b11', 'b11', 'b11'])
})

test("a broker asks Kafka's controller once to remove the registration of its stopped process", async t => {
  const story = new Story()
  const { image } = cluster([1])
  image.brokers.set(1, { ...image.brokers.get(1)!, brokerEpoch: 7, fenced: true })
  image.controllers.set(100, { ...image.controllers.get(100)!, features: KAFKA_FEATURES })
  story.registration.followMetadata({ image, onChange: () => () => {} })
  story.registrations = ['silence', DUPLICATE_BROKER_REGISTRATION, DUPLICATE_BROKER_REGISTRATION]
  const registering = story.registration.register()
  await story.pass(250)
  await registering
  t.strictSame(story.asked, ['r7', 'r7', 'u', 'r7', 'r7'])
})

test('a starting broker exits if its registration is refused permanently, and retries after other errors', async t => {
  const { INCONSISTENT_CLUSTER_ID, INVALID_REGISTRATION, UNSUPPORTED_VERSION } = ErrorCode
  for (const refusal of [INCONSISTENT_CLUSTER_ID, INVALID_REGISTRATION, UNSUPPORTED_VERSION]) {
    const story = new Story()
    story.registrations = [refusal]
    await t.rejects(story.registration.register(), { code: 'ERR_WRONG_DIRECTORY' })
  }
  const story = new Story()
  story.registrations = [
    ErrorCode.KAFKA_STORAGE_ERROR,
    ErrorCode.UNKNOWN_SERVER_ERROR,
    ErrorCode.NOT_LEADER_OR_FOLLOWER
  ]
  const registering = story.registration.register()
  await Promise.race([registering, story.pass(400)])
  await registering
  t.equal(story.registration.brokerEpoch, 11)
})

test('a broker registers again if the controller does not know it, has fenced it, or has refused it', async t => {
  for (const lost of [BROKER_ID_NOT_REGISTERED, STALE_BROKER_EPOCH]) {
    const story = new Story()
    await story.start()
    story.beats = [{ errorCode: lost }, { isFenced: true }]
    await story.pass(530)
    t.strictSame(story.asked, ['b11', 'r7', 'b12', 'b12'], 'registration and unfencing do not wait for an interval')
    t.strictSame(story.stored, [11, 12])
  }
  const story = new Story()
  await story.start()
  story.beats = [{ isFenced: true }, 'silence', { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR }]
  await story.pass(600)
  t.strictSame(story.asked, ['b11', 'b11', 'b11', 'b11'])
  await story.pass(500)
  t.strictSame(story.asked.length, 5, 'heartbeats are at the interval again')
})

test('a broker does not register again while its metadata has its registration', async t => {
  const story = new Story()
  await story.start()
  const { image } = cluster([1])
  image.brokers.set(1, { ...image.brokers.get(1)!, brokerEpoch: 11 })
  story.registration.followMetadata({ image, onChange: () => () => {} })
  story.beats = [{ errorCode: BROKER_ID_NOT_REGISTERED }]
  await story.pass(600)
  t.strictSame(story.stored, [11])
  image.brokers.delete(1)
  story.beats = [{ errorCode: BROKER_ID_NOT_REGISTERED }]
  await story.pass(600)
  t.strictSame(story.stored, [11, 12])
})

test('when a broker registers again, it still reports the stored epoch of its previous run', async t => {
  const story = new Story()
  await story.start()
  story.beats = [{ errorCode: BROKER_ID_NOT_REGISTERED }]
  await story.pass(510)
  t.equal(story.asked[1], 'r7', 'the epoch before the crash; 11 would mean that the crash lost no records')
})

test('a broker tells the controller about a change at once, even while a heartbeat is in flight', async t => {
  const story = new Story()
  await story.start()
  story.registration.reportNow()
  await story.pass(20)
  t.strictSame(story.asked, ['b11'])
  let answer = (_: Beat): void => {}
  story.beats = [
    new Promise<Beat>(resolve => {
      answer = resolve
    })
  ]
  await story.pass(510)
  story.registration.reportNow()
  await story.pass(100)
  t.strictSame(story.asked, ['b11', 'b11'], 'only one heartbeat is in flight')
  answer({})
  await story.pass(20)
  t.strictSame(story.asked, ['b11', 'b11', 'b11'])
})

test('a stopping broker sends heartbeats until the controller allows the shutdown, or until a timeout', async t => {
  const orderly = new Story()
  await orderly.start()
  orderly.beats = [{}, { isFenced: true }, { shouldShutDown: true }]
  const stopped = orderly.registration.stop()
  await orderly.pass(100)
  await stopped
  t.strictSame(orderly.asked, ['b11!', 'b11!', 'b11!'])
  await orderly.pass(2000)
  t.equal(orderly.asked.length, 3, 'no heartbeats after the stop')
  t.equal(orderly.clock.timerCount, 0)

  const alone = new Story()
  await alone.start()
  alone.isAlone = true
  alone.beats = ['silence']
  await alone.registration.stop()
  t.strictSame([alone.asked, alone.looks], [['b11!'], 1], 'when no other node is alive, the stop does not wait')

  const unlucky = new Story()
  await unlucky.start()
  unlucky.beats = Array.from({ length: 1000 }, () => 'silence' as const)
  const leaving = unlucky.registration.stop()
  await unlucky.pass(4800)
  let isGone = false
  void leaving.then(() => {
    isGone = true
  })
  await turns(1)
  t.notOk(isGone, 'the stop waits, because a controller may still be elected')
  await unlucky.pass(300)
  await leaving

  const hurried = new Story()
  await hurried.start()
  let answer = (_: Beat): void => {}
  hurried.beats = [
    new Promise<Beat>(resolve => {
      answer = resolve
    }),
    { shouldShutDown: true }
  ]
  await hurried.pass(510)
  await hurried.registration.stop()
  answer({ isFenced: true })
  await hurried.pass(1000)
  t.strictSame(hurried.asked, ['b11', 'b11!'], 'a late response changes nothing')

  for (const isOffline of [false, true]) {
    const leading = new Story()
    const image = { topicsById: new Map([['t', { partitions: [{ leader: 1 }] }]]) } as unknown as MetadataImage
    leading.registration.followMetadata({ image, onChange: () => () => {} })
    await leading.start()
    if (isOffline) leading.offline.push('d')
    leading.beats = [{ shouldShutDown: true }]
    let isGone = false
    const going = leading.registration.stop().then(() => {
      isGone = true
    })
    await leading.pass(900)
    t.equal(
      isGone,
      isOffline,
      'the stop waits until the new leaders are in the metadata, unless the metadata is unavailable'
    )
    await leading.pass(200)
    await going
  }

  const never = new Story()
  await never.registration.stop()
  t.strictSame(never.asked, [], 'a broker that never registered sends no heartbeat')
})

test('a controller that cannot register at an old metadata.version does so when that rises', async t => {
  for (const risesDuringRequest of [false, true]) {
    const story = new Story()
    const image = new MetadataImage()
    let rise = (): void => {}
    story.registration.followMetadata({
      image,
      onChange: listener => {
        rise = () => {
          const delta = new MetadataDelta()
          image.apply(recordAt(15, 'FeatureLevelRecord', { name: 'metadata.version', featureLevel: 15 }), delta)
          listener(image, delta)
        }
        return () => {}
      }
    })
    story.controllerRegistrations = [ErrorCode.UNSUPPORTED_VERSION]
    void story.registration.registerController()
    if (!risesDuringRequest) await story.pass(200)
    t.strictSame(story.asked, ['c'])
    rise()
    await story.pass(200)
    t.strictSame(story.asked, ['c', 'c'])
  }
})

test('a running controller registers again after it was unregistered', async t => {
  const story = new Story()
  const listeners: ((image: MetadataImage, delta: MetadataDelta) => void)[] = []
  const image = new MetadataImage()
  story.registration.followMetadata({
    image,
    onChange: listener => {
      listeners.push(listener)
      return () => {}
    }
  })
  for (const id of [2, 1]) {
    const delta = new MetadataDelta()
    delta.controllers.add(id)
    for (const listener of listeners) listener(image, delta)
  }
  await turns(1)
  t.strictSame(story.asked, ['c'], 'the removal of another controller has no effect')
})
