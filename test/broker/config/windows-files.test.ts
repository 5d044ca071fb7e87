// Paths and files in settings, as users of Windows and macOS write them.
import { join } from 'node:path'
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { isSamePath } from '../../../broker/config/directories.ts'
import { withProvidedValues } from '../../../broker/config/sources/providers.ts'
import { temporaryDirectory } from '../../harness/directories.ts'

test('two spellings name one directory if the system treats them alike', async t => {
  t.ok(isSamePath('C:\\Kafka\\Data\\', 'c:/kafka/data', 'win32'))
  t.ok(isSamePath('\\\\server\\share\\data', '//SERVER/share/data/', 'win32'))
  t.notOk(isSamePath('C:\\data', 'D:\\data', 'win32'))
  t.ok(isSamePath('/Users/zoe/Data', '/users/zoe/data/', 'darwin'))
  t.notOk(isSamePath('/srv/Data', '/srv/data', 'linux'))
})

test('metadata.log.dir takes the spelling of the same directory in log.dirs', async t => {
  t.equal(loadConfig({ set: ['log.dirs=/a,/b', 'metadata.log.dir=/b/'] }).config.dataDirectory, '/b')
})

test('single backslashes in a path get advice', async t => {
  const load = (text: string) => loadConfig({ file: { path: 'f', text } })
  t.throws(() => load('log.dirs=C:\\users\\zoe'), {
    message: /^f:1: .*write \/ or \\\\ instead of a single backslash$/
  })
  t.match(load('ssl.keystore.location=C:\\kafka\\key.pem').warnings.join(), /it is read as C:kafkakey.pem; write/)
})

test('the providers of values read files with a byte order mark and in UTF-16', async t => {
  const folder = temporaryDirectory({
    'secrets.properties': Buffer.from('\ufeffpassword=Köln\r\n', 'utf16le'),
    wide: Buffer.from('\ufeffKöln\r\n', 'utf16le'),
    marked: '\ufeffKöln\r\n'
  })
  const settings = new Map([
    ['config.providers', 'file,dir'],
    ['config.providers.file.class', 'org.apache.kafka.common.config.provider.FileConfigProvider'],
    ['config.providers.dir.class', 'org.apache.kafka.common.config.provider.DirectoryConfigProvider'],
    ['all', `\${file:${join(folder, 'secrets.properties')}:password} \${dir:${folder}:wide} \${dir:${folder}:marked}`]
  ])
  t.equal(withProvidedValues(settings, {}).get('all'), 'Köln Köln Köln')
})
