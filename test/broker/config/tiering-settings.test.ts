// The effective settings of a tiered topic, Kafka's checks of them, and the settings that name the store.
import { join, resolve } from 'node:path'
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { parseStoreUrl, urlOf } from '../../../storage/store/address.ts'
import { shows } from '../../harness/shows.ts'

const broker = (...set: string[]) => loadConfig({ set })
const tiered = (text = ''): Map<string, string> =>
  new Map(`remote.storage.enable=true ${text}`.match(/\S+/g)!.map(each => each.split('=') as [string, string]))

test('-2 and -1 are resolved, with the defaults of the broker', async t => {
  const of = (text: string, ...set: string[]) => broker(...set).config.logConfig(tiered(text)).tiering
  t.strictSame(of(''), {
    localRetentionMs: 604800000,
    localRetentionBytes: -1,
    copies: true,
    copyLagMs: 0,
    copyLagBytes: Infinity,
    uploadAgeMs: 3600000
  })
  t.equal(of('remote.storage.enable=false local.retention.ms=5'), undefined)
  shows(t, of('local.retention.bytes=9 remote.copy.lag.ms=-1', 'log.local.retention.ms=70'), {
    localRetentionMs: 70,
    localRetentionBytes: 9,
    copyLagMs: 70,
    copyLagBytes: 9
  })
  shows(t, of('remote.log.copy.disable=true retention.ms=8', 'log.local.retention.ms=7'), {
    copies: false,
    localRetentionMs: 8
  })
  t.equal(of('', 'moldau.remote.upload.max.age.ms=-1')?.uploadAgeMs, Infinity)
  t.equal(of('remote.copy.lag.ms=7200000')?.uploadAgeMs, 7200000, 'a lag is not undone by an inherited age')
  t.equal(of('remote.copy.lag.ms=7200000 moldau.remote.upload.max.age.ms=5')?.uploadAgeMs, 5)
  t.equal(broker('log.cleanup.policy=compact').config.logConfig(tiered()).compacts, false)
})

test('settings that contradict each other are refused, but only for a tiered topic', async t => {
  const cases: [string, RegExp | null, ...string[]][] = [
    ['cleanup.policy=', null],
    ['cleanup.policy=compact,delete', /compacted topic cannot be tiered/],
    ['', /compacted/, 'log.cleanup.policy=compact'],
    ['retention.ms=10 local.retention.ms=10', null],
    ['retention.ms=10 local.retention.ms=11', /local\.retention\.ms \(11\) must not be above retention\.ms \(10\)/],
    ['retention.bytes=10 local.retention.bytes=-1', /local\.retention\.bytes \(-1, no limit\)/],
    ['retention.ms=-1 local.retention.ms=-1', null],
    ['retention.ms=10', /local\.retention\.ms \(11\)/, 'log.local.retention.ms=11'],
    ['local.retention.ms=10 remote.copy.lag.ms=11', /remote\.copy\.lag\.ms \(11\) must not be above/],
    ['retention.bytes=10 remote.copy.lag.bytes=11', /remote\.copy\.lag\.bytes/],
    ['remote.copy.lag.bytes=11', null],
    ['remote.log.copy.disable=true local.retention.ms=10', /must be -2 or equal/],
    ['remote.log.copy.disable=true local.retention.ms=10 retention.ms=10', null]
  ]
  for (const [text, expected, ...set] of cases) {
    const { config } = broker(...set)
    if (expected === null) t.equal(config.topicRefusal(tiered(text)), null, text)
    else t.match(config.topicRefusal(tiered(text)), expected, text)
    t.equal(config.topicRefusal(tiered(`${text} remote.storage.enable=false`)), null)
  }
})

test("a store turns Kafka's switch on, unless it is set", async t => {
  const SWITCH = 'remote.log.storage.system.enable'
  const { config } = broker()
  t.equal(config.get(SWITCH), false)
  config.applyDynamic(new Map(), new Map([['moldau.remote.store', 's3://b']]))
  t.strictSame([config.get(SWITCH), config.startsWithStore, config.refusesTiering], [true, false, false])
  const off = broker('moldau.remote.store=s3://b', `${SWITCH}=false`).config
  t.strictSame([off.get(SWITCH), off.startsWithStore, off.refusesTiering], [false, true, true])
  const { warnings } = broker(`${SWITCH}=true`, 'rsm.config.chunk.size=1')
  t.match(warnings.join(), /rsm\.config\.chunk\.size \(tiered storage needs no plug-in/)
})

test('the URL of a store is read in the spellings that people use', async t => {
  t.strictSame(parseStoreUrl('S3://b//a/x%20y/?endpoint=http://h:9000/&region=auto&forcePathStyle=true&ca=/c+a.pem'), {
    kind: 's3',
    bucket: 'b',
    prefix: 'a/x y/',
    endpoint: 'http://h:9000',
    region: 'auto',
    pathStyle: true,
    authorityFile: '/c+a.pem'
  })
  const same = {
    's3://b': ['s3://b/', 's3://b?path-style'],
    's3://b/me@home': ['s3://b/me@home/'],
    'file:///mnt/a b': ['file:/mnt/a b/', 'file://localhost/mnt/a%20b'],
    'file:///mnt/100%': ['file:///mnt/100%'],
    'file:///C:/cold/x': ['file:///C:\\cold\\x', 'file://C:/cold/x', 'file:C:\\cold\\x\\']
  }
  for (const [url, texts] of Object.entries(same)) for (const text of texts) t.equal(urlOf(parseStoreUrl(text)), url)
})

test('a wrong URL is refused with its cause, and is not quoted', async t => {
  const cases = {
    's3://id:SECRET@b/p': /keys belong in/,
    's3://id:SECRET/x@b/p': /keys belong in/,
    's3://b/p?secretKey=SECRET': /keys belong in/,
    's3://b?endpoint=http://id:SECRET@h': /keys belong in/,
    's3://b?endpoint=h:9000': /begins with https/,
    's3://b?SECRET': /keys belong in/,
    's3://b?regoin=x': /its only parameters/,
    's3://host:9000/b': /the bucket comes first/,
    's3://b/a/../c': /the directories/,
    's3:///p': /a bucket has a name/,
    'gs://b': /neither s3: nor file:/,
    'file:cold': /absolute path/,
    'file:///C:cold': /backslashes/,
    'file:///': /no directory/
  }
  for (const [url, cause] of Object.entries(cases)) {
    t.throws(() => broker(`moldau.remote.store=${url}`), cause, url)
    t.throws(() => broker(`moldau.remote.store=${url}`), /^moldau\.remote\.store=\[hidden\]: (?!.*SECRET)/)
  }
})

test('a store may not lie where the broker would take it for a partition', async t => {
  const data = resolve('data')
  const at = (folder: string) => () => broker(`log.dirs=${data}`, `moldau.remote.store=file:${join(data, folder)}`)
  t.throws(at('cold-1/a'), /cold-1 in the log directory .* would be taken for a partition/)
  t.doesNotThrow(at('../cold-1'))
})

test('the store and its keys can be given in variables', async t => {
  const env = { MOLDAU_REMOTE_STORE: 'file:///cold', MOLDAU_REMOTE_STORE_SECRET_ACCESS_KEY: 'x' }
  const { config } = loadConfig({ env })
  t.strictSame(
    [config.get('moldau.remote.store'), config.get('moldau.remote.store.secret.access.key')],
    ['file:///cold', 'x']
  )
})

test('a KMS key is refused together with AES256', async t => {
  const withKey = (algorithm: string) =>
    broker(`moldau.remote.store.encryption=${algorithm}`, 'moldau.remote.store.encryption.key.id=alias/a')
  t.throws(() => withKey('AES256'), /AES256 takes no KMS key; remove moldau.remote.store.encryption.key.id/)
  for (const each of ['auto', 'aws:kms', 'aws:kms:dsse']) t.doesNotThrow(() => withKey(each))
  t.doesNotThrow(() => broker('moldau.remote.store.encryption=AES256'))
})
