// The files that make-stores.sh has made with openssl and keytool, by name.
import { readFileSync } from 'node:fs'

const lines = readFileSync('test/broker/security/certificates/test-stores.jsonl', 'utf8').trim().split('\n')
const files = lines.map(line => JSON.parse(line) as { name: string; testData: string })

export function testFile(name: string): Buffer {
  return Buffer.from(files.find(each => each.name === name)!.testData, 'base64')
}
