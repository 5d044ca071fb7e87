// What the commands print depends on the system in a few places.
import { test } from 'tap'
import { shellWord } from '../../../clients/commands/base/print.ts'

test('a text is quoted in the way that the shells of the system understand', async t => {
  t.equal(shellWord('secrets/admin.properties', 'linux'), 'secrets/admin.properties')
  t.equal(shellWord("Zoe's data/a\\b", 'darwin'), "'Zoe'\\''s data/a\\b'")
  t.equal(shellWord('value~"a" C:\\', 'win32'), '"value~\\"a\\" C:\\\\"')
  t.equal(shellWord('admin.properties', 'win32'), 'admin.properties')
  t.equal(shellWord("C:\\Zoe's data\\admin.properties", 'win32'), '"C:\\Zoe\'s data\\admin.properties"')
})
