// Tests the settings of groups and of client metrics subscriptions, log levels, and the list of all resources that have
// settings.
import { test } from 'tap'
import { onListConfigResources } from '../../../broker/handlers/cluster/list-config-resources.ts'
import type { RequestContext } from '../../../broker/net/request-context.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ConfigSource } from '../../../protocol/messages/describe-configs.ts'
import { shows } from '../../harness/shows.ts'
import { SET, worldOf } from './config-fixture.ts'

const BROKER = 4
const BROKER_LOGGER = 8
const CLIENT_METRICS = 16
const GROUP = 32
const DELETE = 1

test('settings of groups and of client metrics subscriptions can be changed, and invalid values are refused', async t => {
  const { describe, change } = worldOf('group.consumer.session.timeout.ms=50000')
  shows(t, (await describe(GROUP, 'g')).byName.get('consumer.session.timeout.ms'), {
    value: '50000',
    configSource: ConfigSource.STATIC_BROKER
  })
  shows(t, (await describe(GROUP, 'g')).byName.get('share.isolation.level'), { configSource: ConfigSource.DEFAULT })
  shows(t, await change(GROUP, 'g', [['consumer.session.timeout.ms', SET, '44999']]), {
    errorCode: ErrorCode.INVALID_CONFIG,
    errorMessage: /at least group\.consumer\.min\.session\.timeout\.ms \(45000\)/
  })
  shows(t, await change(GROUP, 'g', [['streams.num.standby.replicas', SET, '3']]), {
    errorMessage: /at most group\.streams\.max\.standby/
  })
  shows(t, await change(GROUP, 'g', [['errors.deadletterqueue.topic.name', SET, '__dead']]), {
    errorMessage: /does not begin with __/
  })
  shows(t, await change(GROUP, 'g', [['streams.assignor.name', SET, 'lucky']]), {
    errorCode: ErrorCode.INVALID_CONFIG,
    errorMessage: /one of group\.streams\.assignors \(sticky\)/
  })
  shows(t, await change(GROUP, 'g', [['streams.assignor.name', SET, 'sticky']]), { errorCode: 0 })
  shows(t, await change(CLIENT_METRICS, 's', [['interval.ms', SET, '99']]), { errorCode: ErrorCode.INVALID_REQUEST })
  shows(t, await change(CLIENT_METRICS, 's', [['nope', SET, '99']]), { errorCode: ErrorCode.INVALID_REQUEST })
  shows(t, await change(BROKER, '1', [['min.insync.replicas', SET, '1']]), {
    errorCode: ErrorCode.INVALID_CONFIG,
    errorMessage: /for all brokers/
  })
  shows(t, await change(GROUP, 'g', [['consumer.session.timeout.ms', SET, '46000']]), { errorCode: 0 })
  shows(t, (await describe(GROUP, 'g')).byName.get('consumer.session.timeout.ms'), {
    value: '46000',
    configSource: ConfigSource.GROUP
  })
  shows(t, await change(GROUP, 'g', [['session.timeout', SET, '1']]), { errorCode: ErrorCode.INVALID_CONFIG })
  shows(t, await change(CLIENT_METRICS, 's', [['interval.ms', SET, '1000']]), { errorCode: 0 })
  shows(t, (await describe(CLIENT_METRICS, 's')).byName.get('interval.ms'), {
    value: '1000',
    configSource: ConfigSource.CLIENT_METRICS
  })
})

test("a group's session timeout has to exceed its heartbeat interval", async t => {
  const { change } = worldOf('group.consumer.max.heartbeat.interval.ms=60000')
  shows(t, await change(GROUP, 'g', [['consumer.heartbeat.interval.ms', SET, '45000']]), {
    errorCode: ErrorCode.INVALID_CONFIG,
    errorMessage: /consumer\.session\.timeout\.ms \(45000\) must be above consumer\.heartbeat\.interval\.ms \(45000\)/
  })
  const both: [string, number, string][] = [
    ['consumer.heartbeat.interval.ms', SET, '45000'],
    ['consumer.session.timeout.ms', SET, '45001']
  ]
  shows(t, await change(GROUP, 'g', both), { errorCode: 0 })
})

test('log levels of the broker and of its components change at once, and are not persisted', async t => {
  const { describe, change, logger } = worldOf()
  const part = logger.child({ component: 'net' })
  shows(t, (await describe(BROKER_LOGGER, '1')).configs, [
    { name: 'root', value: 'INFO', configSource: ConfigSource.DYNAMIC_BROKER_LOGGER }
  ])
  shows(t, await change(BROKER_LOGGER, '1', [['root', SET, 'DEBUG']], true), { errorCode: 0 })
  t.equal(logger.level, 'info', 'validateOnly changes nothing')
  shows(t, await change(BROKER_LOGGER, '1', [['root', SET, 'DEBUG']]), { errorCode: 0 })
  t.equal(logger.level, 'debug')
  t.equal(part.level, 'debug')
  shows(t, await change(BROKER_LOGGER, '1', [['root', SET, 'LOUD']]), {
    errorCode: ErrorCode.INVALID_CONFIG,
    errorMessage: /TRACE, DEBUG/
  })
  shows(t, await change(BROKER_LOGGER, '1', [['kafka.server', SET, 'INFO']]), { errorCode: ErrorCode.INVALID_CONFIG })
  shows(t, await change(BROKER_LOGGER, '1', [['root', DELETE, null]]), { errorCode: ErrorCode.INVALID_REQUEST })
  shows(t, await change(BROKER_LOGGER, '2', [['root', SET, 'INFO']]), { errorCode: ErrorCode.INVALID_REQUEST })
  shows(t, await describe(BROKER_LOGGER, ''), { errorCode: ErrorCode.INVALID_REQUEST })
})

test('ListConfigResources returns the resources that have settings', async t => {
  const { change, services } = worldOf()
  await change(GROUP, 'g', [['consumer.session.timeout.ms', SET, '46000']])
  await change(CLIENT_METRICS, 's', [['interval.ms', SET, '1000']])
  const list = async (apiVersion: number, resourceTypes: number[]) => {
    const response = await onListConfigResources.handle(
      { resourceTypes } as never,
      { apiVersion } as RequestContext,
      services
    )
    return response!.errorCode === 0
      ? response!.configResources!.map(each => `${each.resourceType} ${each.resourceName}`)
      : response!.errorCode
  }
  t.strictSame(await list(0, []), ['16 s'])
  t.strictSame(await list(1, []), ['2 orders', '4 1', '8 1', '16 s', '32 g'])
  t.strictSame(await list(1, [GROUP, GROUP]), ['32 g'])
  t.equal(await list(1, [7]), ErrorCode.UNSUPPORTED_VERSION)
})
