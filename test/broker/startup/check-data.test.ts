// The check of directories that another program has written, and the first start after `format`.

import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { startBroker } from '../../../broker/broker.ts'
import { loadConfig } from '../../../broker/config/config.ts'
import { readSettingsFile } from '../../../broker/config/sources/file-text.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { checkData } from '../../../broker/startup/check-data.ts'
import { format } from '../../../broker/startup/format.ts'
import { ResourceType } from '../../../protocol/constants.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { METADATA_VERSION } from '../../../replication/controller/features/features.ts'
import { metadataBatch } from '../../../replication/metadata/batches.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { NodeFiles } from '../../../storage/files/files-node.ts'
import { fileName } from '../../../storage/log/segments/file-names.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { topicId } from '../../storage/catalog/fixture.ts'
import { withSlashes } from '../../systems.ts'

async function formatted(t: Test) {
  const home = temporaryDirectory()
  const text = `listeners=PLAINTEXT://127.0.0.1:0\nlog.dirs=${withSlashes(`${home}/a,${home}/b`)}\n`
  const file = readSettingsFile('server.properties', Buffer.from(text))
  await format({ file, clusterId: 'cluster', ignoreFormatted: false, standalone: false })
  const { config } = loadConfig({ file })
  const warnings: string[] = []
  const logger = createLogger({ level: 'warn', to: { write: line => warnings.push(line) } })
  return { home, config, warnings, start: () => startBroker({ config, logger, onFatal: error => t.error(error) }) }
}

/** The name, the time of modification and the bytes of everything in a directory. */
function contentOf(home: string): unknown[] {
  return readdirSync(home, { recursive: true, encoding: 'utf8' }).map(name => {
    const stat = statSync(join(home, name))
    return [name, stat.mtimeMs, stat.isFile() ? readFileSync(join(home, name), 'hex') : null]
  })
}

test('formatted directories start without problems or warnings, and get only files that Kafka accepts', async t => {
  const { home, config, warnings, start } = await formatted(t)
  t.match((await checkData(config, new NodeFiles())).summary, 'can start as node 1 of cluster cluster')
  await (await start()).stop()
  t.strictSame(warnings, [])
  t.strictSame(readdirSync(`${home}/b`).sort(), ['.kafka_cleanshutdown', '.lock', 'meta.properties', 'moldau-reserve'])
})

for (const isUsed of [false, true]) {
  test(`startup lists all data problems and writes nothing${isUsed ? ', if moldau ran before Kafka' : ''}`, async t => {
    const { home, start } = await formatted(t)
    if (isUsed) await (await start()).stop()
    rmSync(`${home}/a/.lock`, { force: true })
    const tiered = { resourceType: ResourceType.TOPIC, name: 'remote.storage.enable', value: 'true' }
    const records = [
      recordAt(METADATA_VERSION, 'FeatureLevelRecord', { name: 'group.version', featureLevel: 9 }),
      recordAt(METADATA_VERSION, 'FeatureLevelRecord', { name: 'future.version', featureLevel: 1 }),
      recordAt(METADATA_VERSION, 'TopicRecord', { name: 'cold', topicId: topicId(1) }),
      recordAt(METADATA_VERSION, 'ConfigRecord', { ...tiered, resourceName: 'cold' })
    ]
    const unknown = buildBatch({ records: [{ timestamp: 0, key: null, value: Buffer.from([1, 99, 0]) }] })
    const segment = fileName(0, 'log')
    writeFileSync(`${home}/a/__cluster_metadata-0/${segment}`, Buffer.concat([unknown, metadataBatch(records, 1, 0)]))
    writeFileSync(`${home}/b/meta.properties`, 'version=0\nbroker.id=1\n')
    mkdirSync(`${home}/b/ancient-0`)
    writeFileSync(`${home}/b/ancient-0/${segment}`, Buffer.alloc(40, 1))
    const before = contentOf(home)
    const message = await start().then(
      broker => broker.stop(),
      error => error.message
    )
    shows(t, `${message}`.split('\n'), [
      '6 obstacles prevent a start; nothing was written:',
      /ZooKeeper/,
      /unknown type 99/,
      /group\.version at 9/,
      /future\.version at 1/,
      /topic cold: remote\.storage\.enable=true/,
      /partition ancient-0: its oldest records have format 1/
    ])
    t.strictSame(contentOf(home), before)
  })
}

test('the check names dynamic broker settings of Kafka that moldau ignores', async t => {
  const { home, config } = await formatted(t)
  const set = (resourceName: string, name: string, value: string) =>
    recordAt(METADATA_VERSION, 'ConfigRecord', { resourceType: ResourceType.BROKER, resourceName, name, value })
  const records = [
    set('1', 'listeners', 'PLAINTEXT://:9999'),
    set('2', 'listeners', 'PLAINTEXT://:9998'),
    set('', 'log.retention.ms', '1000'),
    set('', 'message.max.bytes', 'many')
  ]
  writeFileSync(`${home}/a/__cluster_metadata-0/${fileName(0, 'log')}`, metadataBatch(records, 0, 0))
  const { notes } = await checkData(config, new NodeFiles())
  t.strictSame(notes, [
    'message.max.bytes=many: not a whole number; expected an int of at least 0',
    'listeners: the dynamic value is ignored; set it in the settings file'
  ])
})
