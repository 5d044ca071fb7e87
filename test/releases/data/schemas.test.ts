// The stored state of the schema registry, and the file format of `moldau schema export`.
import { brokerIn } from '../broker.ts'
import { releasedFiles } from '../released-files.ts'
import { testEach } from './archives.ts'
import { checkRegistryResponses, checkSchemas } from './registry.ts'

const ARCHIVES = releasedFiles('schemas.tgz', '0.3.0')

testEach(ARCHIVES, 'schemas keep their ids, references and settings, and records decode', async (t, directory) => {
  await checkSchemas(t, await brokerIn(t, directory))
})

testEach(ARCHIVES, 'an export can be imported', async (t, directory) => {
  const broker = await brokerIn(t, directory, { logDirs: ['new'] })
  await broker.ok('schema import export.json')
  await checkRegistryResponses(t, broker)
})
