// A real broker names a wrong bucket or key when it is set, and starts whatever the store does.
import { test } from 'tap'
import { startBroker } from '../../../../../broker/broker.ts'
import { loadConfig } from '../../../../../broker/config/config.ts'
import { onCreateTopics } from '../../../../../broker/handlers/topics/changes.ts'
import { createLogger } from '../../../../../broker/runtime/logger.ts'
import { ErrorCode } from '../../../../../protocol/errors.ts'
import { incrementalAlterConfigs } from '../../../../../protocol/messages/incremental-alter-configs.ts'
import { temporaryDirectory } from '../../../../harness/directories.ts'
import { refuse, startMockS3 } from '../../../../harness/mock-s3.ts'
import { shows } from '../../../../harness/shows.ts'
import { type TestBroker, worldOf } from '../../../broker-fixture.ts'

const TIERED = { 'remote.storage.enable': 'true' }
const SECRET = 'moldau.remote.store.secret.access.key'
const assignments = (settings: object): string[] => Object.entries(settings).map(each => each.join('='))

async function alter(world: TestBroker, settings: Record<string, string>, topic?: string): Promise<string | null> {
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value, configOperation: 0 }))
  const resources = [{ resourceType: topic ? 2 : 4, resourceName: topic ?? '', configs }]
  return (await (await world.client()).send(incrementalAlterConfigs, 1, { resources })).responses[0]!.errorMessage
}

test('a change of the store is tried before it is accepted', async t => {
  // The store outlives the broker, which takes a backup snapshot when it stops.
  const s3 = await startMockS3()
  t.teardown(() => s3.close())
  const world = await worldOf(t)
  const good = s3.settings()
  t.match((await world.create('cold', TIERED)).errorMessage, /set moldau\.remote\.store/)
  t.match(await alter(world, { ...good, [SECRET]: 'wrong' }), /^s3:\/\/bucket\/prefix: .* the secret is wrong/)
  t.match(
    await alter(world, { ...good, 'moldau.remote.store': s3.url().replace('bucket', 'typo') }),
    /typo does not exist/
  )
  s3.intercept = ({ method }, response) => method === 'DELETE' && refuse(response, 403, 'AccessDenied')
  t.match(await alter(world, good), /cannot delete probes\/.* access is denied/)
  s3.intercept = () => false
  s3.objects.set('theirs/owners/1-other', Buffer.alloc(0))
  t.equal(await alter(world, s3.settings('theirs')), null, 'an empty cluster may be about to be restored')
  t.match((await world.create('cold', TIERED)).errorMessage, /belongs to another cluster.* moldau restore/)
  t.equal(await alter(world, good), null)
  shows(t, await world.create('cold', TIERED), { errorCode: ErrorCode.NONE, numPartitions: 1 })
  t.match(await alter(world, s3.settings('theirs')), /belongs to another cluster/)
  t.match(await alter(world, s3.settings('new')), /is not this cluster's store, which is s3:\/\/bucket\/prefix/)

  const store = await world.broker.services.tiering.access.open()
  const reached = new Promise<void>(resolve => {
    s3.intercept = ({ url, headers }) => {
      const isHeld = url.pathname.endsWith('/held') && !headers.authorization?.includes('next/')
      if (isHeld) resolve()
      return isHeld
    }
  })
  const put = store.put('held', [Buffer.from('x')])
  await reached
  s3.secrets.set('next', 'nextsecret')
  t.equal(await alter(world, { 'moldau.remote.store.access.key.id': 'next', [SECRET]: 'nextsecret' }), null)
  await t.resolves(put, 'a call in progress goes on with the new key')
  t.notMatch(JSON.stringify(world.lines), /nextsecret|testsecret/)
})

test('a broker starts with a wrong key, says so once, and tiers no topic until it is corrected', async t => {
  const s3 = await startMockS3()
  t.teardown(() => s3.close())
  const world = await worldOf(t, ...assignments({ ...s3.settings(), [SECRET]: 'wrong' }))
  shows(t, await world.create('cold', TIERED), {
    errorCode: ErrorCode.INVALID_CONFIG,
    errorMessage: /^remote\.storage\.enable=true: .* the secret is wrong/
  })
  t.equal((await world.create('hot')).errorCode, ErrorCode.NONE)
  t.match(await alter(world, TIERED, 'hot'), /the secret is wrong/)
  t.equal(world.lines.filter(each => each.msg === 'store-unusable').length, 1)
  t.equal(await alter(world, s3.settings()), null)
  t.equal(await alter(world, TIERED, 'hot'), null)
})

test('a broker without its store, or with tiered storage turned off, does not start while a topic is tiered', async t => {
  const store = `moldau.remote.store=file:${temporaryDirectory()}`
  const world = await worldOf(t, store)
  t.equal((await world.create('cold', TIERED)).errorCode, ErrorCode.NONE)
  await world.broker.stop()
  const start = (...set: string[]) => {
    const { config } = loadConfig({ set: ['listeners=PLAINTEXT://127.0.0.1:0', `log.dirs=${world.directory}`, ...set] })
    return startBroker({ config, logger: createLogger({ level: 'silent' }), onFatal: t.error }).then(each =>
      each.stop()
    )
  }
  await t.rejects(start(), /the topic cold is tiered, but moldau\.remote\.store is not set .* store is file:/)
  await t.rejects(start(store, 'remote.log.storage.system.enable=false'), /system\.enable is false/)
})

test('CreateTopics still reaches the controller when the guard has removed its tiered topics', async t => {
  const topics = [{ name: 'hot', configs: [] }]
  const services = {
    controller: { isActive: false },
    metadata: { image: { topicsByName: new Map() } },
    channel: { forwardRequest: async () => ({ topics: [{ name: 'hot', errorMessage: 'forwarded' }] }) }
  }
  const response = await onCreateTopics.handle({ topics } as never, { listener: 'broker' } as never, services as never)
  t.strictSame(response, { topics: [{ name: 'hot', errorMessage: 'forwarded' }] })
})
