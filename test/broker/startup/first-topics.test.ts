// Topics that a broker creates when it starts.
import { join } from 'node:path'
import { test } from 'tap'
import { parseFirstTopics } from '../../../broker/config/first-topics.ts'
import { differencesOf } from '../../../broker/startup/first-topics.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { ofTopic, settingsOf } from '../../../clients/operations/requests/configs.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { topicsOf } from '../../../clients/operations/requests/topics.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { startBroker } from '../../harness/brokers.ts'
import { temporaryDirectory } from '../../harness/directories.ts'

test('the list in moldau.topics is parsed into names, partitions, replicas and settings', t => {
  const parse = (text: string) =>
    parseFirstTopics(text, 'x').map(({ name, partitions, replicas, settings }) => [
      name,
      partitions,
      replicas,
      ...settings
    ])
  t.strictSame(parse('orders:3, payments:6:compact'), [
    ['orders', 3, -1],
    ['payments', 6, -1, ['cleanup.policy', 'compact']]
  ])
  t.strictSame(parse('a:1:3,b:1:1:compact\n# none\nc::retention.ms=60000 # a minute'), [
    ['a', 1, 3],
    ['b', 1, 1, ['cleanup.policy', 'compact']],
    ['c', -1, -1, ['retention.ms', '60000']]
  ])
  t.strictSame(parse(' '), [])
  for (const wrong of ['a b:1', 'a:0', 'a:x', 'a:1:2:3', ':3', 'a,a']) {
    t.throws(() => parse(wrong), { code: 'ERR_CONFIG', message: /^x: / }, wrong)
  }
  t.end()
})

test('a topic in the list can have both cleanup policies, lists as values, and units', t => {
  const parse = (text: string) =>
    parseFirstTopics(text, 'x').map(({ name, settings }) =>
      [name, ...[...settings].map(each => each.join('='))].join(' ')
    )
  const both = 'a cleanup.policy=compact,delete'
  const forms: Record<string, readonly string[]> = {
    'a:3:1:cleanup.policy=compact,delete': [both],
    'a:3:1:compact, delete,b:1': [both, 'b'],
    'a:cleanup.policy=[compact, delete];b': [both, 'b'],
    'a:cleanup.policy="compact,delete"\r\nb': [both, 'b'],
    'a:delete,compact': ['a cleanup.policy=delete,compact'],
    'a:compact,delete:retention.ms=7d:segment.bytes=2MB': [`${both} retention.ms=604800000 segment.bytes=2097152`],
    'a:leader.replication.throttled.replicas=[0:1,1:2]': ['a leader.replication.throttled.replicas=0:1,1:2'],
    'a:1:1:compact,delete:3:1': ['a cleanup.policy=compact', 'delete'],
    'a:compact,deleted': ['a cleanup.policy=compact', 'deleted'],
    'a:compact\ndelete': ['a cleanup.policy=compact', 'delete'],
    'create,update,delete': ['create', 'update', 'delete'],
    '2025,2026': ['2025', '2026'],
    'a,2025:,2026:3\n7': ['a', '2025', '2026', '7']
  }
  for (const [text, topics] of Object.entries(forms)) t.strictSame(parse(text), topics, text)
  for (const text of ['orders,3,1', 'orders:3,1', 'orders; 3', 'orders:3,compact', 'a:1,retention.ms=1']) {
    t.throws(
      () => parse(text),
      { code: 'ERR_CONFIG', message: /is not accepted as a topic; separate the fields/ },
      text
    )
  }
  t.throws(() => parse('a:retention.ms=7 moons'), /x: topic a: retention\.ms/)
  t.throws(() => parse('a:retension.ms=7d'), /did you mean retention\.ms/)
  t.end()
})

test('each element of the option topics is an entry of its own', async t => {
  const broker = await startBroker({ topics: ['a:1:compact', 'delete', '7'] })
  const remote = await Remote.connect({ addresses: parseAddresses(broker.bootstrap, 'test') })
  const names = (await topicsOf(remote, null)).map(each => each.name)
  remote.close()
  await broker.stop()
  t.strictSame(names, ['7', 'a', 'delete'])
})

test('the topics in moldau.topics exist when the broker is ready, and a second start changes nothing', async t => {
  const directory = temporaryDirectory({ data: {}, 'topics.txt': 'payments:6:compact\norders:9\n' })
  const dataDirectory = join(directory, 'data')
  const settings = {
    'moldau.topics': 'orders:3:retention.ms=60000',
    'moldau.topics.file': join(directory, 'topics.txt')
  }
  for (const given of [settings, { ...settings, 'moldau.topics': 'orders:4' }]) {
    const broker = await startBroker({ dataDirectory, settings: given })
    const remote = await Remote.connect({ addresses: parseAddresses(broker.bootstrap, 'test') })
    const topics = await topicsOf(remote, null)
    t.strictSame(
      topics.map(each => [each.name, each.partitions.length]),
      [
        ['orders', 3],
        ['payments', 6]
      ]
    )
    const [orders] = await settingsOf(remote, [ofTopic('orders')], ['retention.ms'])
    t.equal(orders?.[0]?.value, '60000')
    remote.close()
    await broker.stop()
  }
})

test('an invalid list in moldau.topics stops the start with an error', async t => {
  await t.rejects(startBroker({ settings: { 'moldau.topics': 'orders:many' } }), {
    code: 'ERR_CONFIG',
    message: /moldau\.topics: 'orders:many' has 'many' where a number/
  })
  await t.rejects(startBroker({ settings: { 'moldau.topics.file': '/nonexistent' } }), {
    message: /there is no such file/
  })
})

test('differences between moldau.topics and an existing topic are reported by name', t => {
  const image = new MetadataImage()
  const topicId = 'AAAAAAAAAAAAAAAAAAAAAQ'
  image.topicsByName.set('orders', { name: 'orders', topicId, partitions: [{ replicas: [1] }] } as never)
  const [same] = parseFirstTopics('orders:1:1', '')
  t.strictSame(differencesOf(image, same as never), [])
  const [wanted] = parseFirstTopics('orders:3:2:compact', '')
  t.strictSame(differencesOf(image, wanted as never), [
    'it has 1 partitions, not 3',
    'it has 1 replicas, not 2',
    'cleanup.policy is the default, not compact'
  ])
  t.end()
})
