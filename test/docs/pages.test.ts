// Checks the form of the documentation: links and anchors, the index, tables, and the size and the code of the guides.
import { existsSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { test } from 'tap'
import { projectFiles } from '../harness/project.ts'
import { blocksOf, fileOf, pages, readingOrder } from '../interop/manual/blocks.ts'
import { SCENES } from '../interop/manual/scenes.ts'
import { nonstandardInPage } from './terms.ts'

const GUIDE_WORDS = 1000
const GUIDES = pages().filter(page => /^docs\/(?!reference\/)\w+\//.test(page))
const REFERENCE_PAGE_WORDS = 4500
/** The page of settings is generated as a whole. */
const REFERENCE = pages().filter(page => /^docs\/reference\/(?!settings\.md)/.test(page))

const proseOf = (page: string): string => readFileSync(page, 'utf8').replace(/^ *```.*?^ *```/gms, '')

/** Counts the hand-written words, without code blocks and generated tables. */
function wordsOf(page: string): number {
  const written = proseOf(page).replace(/<!-- (\w+) -->.*?<!-- \/\1 -->/gs, '')
  return written.match(/\S*\w\S*/g)?.length ?? 0
}

/** As GitHub makes them. */
function anchorsOf(page: string): string[] {
  const headings = proseOf(page).match(/(?<=^#+ ).+/gm) ?? []
  return headings.map(heading =>
    heading
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-')
  )
}

/** Relative to the root of the project. */
function linksOf(page: string): string[] {
  const targets = proseOf(page).match(/(?<=\]\()(?!\w+:)[^)\s]+(?=\))/g) ?? []
  return targets.map(target => (target.startsWith('#') ? page + target : posix.join(posix.dirname(page), target)))
}

function isDead(link: string): boolean {
  const [path = '', anchor] = link.split('#')
  return !existsSync(path) || (anchor !== undefined && !anchorsOf(path).includes(anchor))
}

function found(paths: readonly string[], find: (path: string) => readonly string[] | null): string[] {
  return paths.flatMap(path => (find(path) ?? []).map(each => `${path}: ${each}`))
}

test('every link leads to a file and a heading', async t => {
  const all = projectFiles().filter(path => path.endsWith('.md'))
  t.strictSame(
    found(all, page => linksOf(page).filter(isDead)),
    []
  )
})

test('every page that a message, an alert or a comment names exists', async t => {
  const sources = projectFiles().filter(path => /\.(tsx?|ya?ml|tpl|txt|md)$|^container\/|^Dockerfile$/.test(path))
  const named = (path: string) => readFileSync(path, 'utf8').match(/(?<![\w/])docs\/[\w/-]+\.(md|yml)(#[\w-]+)?/g) ?? []
  t.strictSame(
    found(sources, path => [...named(path)].filter(isDead)),
    []
  )
  t.notOk(isDead('docs/alerts.yml'), 'Prometheus configurations load the rules from this path')
})

test('the index has every page', async t => {
  const listed = ['README.md', 'docs/README.md', ...linksOf('docs/README.md')]
  t.strictSame(
    pages().filter(page => !listed.includes(page)),
    []
  )
})

test('no page has a heading twice, or rows outside of a table', async t => {
  t.strictSame(
    found(pages(), page => anchorsOf(page).filter((each, at, all) => all.indexOf(each) < at)),
    []
  )
  t.strictSame(
    found(pages(), page => proseOf(page).match(/(?<!\|\n)^\|.*\n(?!\|-)/gm)),
    []
  )
})

test('a guide is short', async t => {
  t.strictSame(
    GUIDES.filter(page => wordsOf(page) > GUIDE_WORDS),
    []
  )
})

test('a page of the reference has one topic, and so stays within its length', async t => {
  t.strictSame(
    REFERENCE.filter(page => wordsOf(page) > REFERENCE_PAGE_WORDS),
    []
  )
})

test('each program in a guide is a file that the suite `manual` writes', async t => {
  const unused = (page: string): string[] =>
    blocksOf(page)
      .filter(block => /^[jt]s$/.test(block.language) && (fileOf(block) === undefined || !(page in SCENES)))
      .map(block => block.lines[0]!)
  t.strictSame(found(GUIDES, unused), [])
})

/** How a program or a command names what stays on the broker. */
const NAMED = {
  group: /(?<=\b(groupId|group|group\.id')(:| =) '|--group |moldau group \w+ )[\w.-]+/g,
  topic: /(?<=\btopic: '|\b(queue|emit)\('|--topic |--into |moldau (topic create|produce|consume) )[\w.-]+/g
}
/** Their tests start brokers of their own. */
const TEST_GUIDES = ['docs/building/testing.md', 'docs/building/ci.md']

function namesOf(page: string): string[] {
  const blocks = blocksOf(page)
  const code = TEST_GUIDES.includes(page) ? '' : blocks.flatMap(block => block.lines).join('\n')
  const files = blocks.flatMap(block => fileOf(block) ?? []).map(file => `file ${file}`)
  const onBroker = Object.entries(NAMED).flatMap(
    ([kind, name]) => code.match(name)?.map(each => `${kind} ${each}`) ?? []
  )
  return [...new Set([...files, ...onBroker])]
}

test('the README and the building guides share no file, topic or group', async t => {
  const all = readingOrder().flatMap(namesOf)
  t.strictSame(
    found(readingOrder(), page => namesOf(page).filter(name => all.indexOf(name) < all.lastIndexOf(name))),
    []
  )
})

test('the README and the guides use the console address that a broker and a cluster both have', async t => {
  // In a list of brokers, 9094 is the Kafka port of the third node.
  t.strictSame(
    found(['README.md', ...GUIDES], page =>
      readFileSync(page, 'utf8').match(/(?<!:9093', ')localhost:(9094|929[1-9])/g)
    ),
    []
  )
})

/** The pages next to the code. */
const FOLDER_PAGES = projectFiles().filter(path =>
  /^(broker|chart|clients|container|protocol|replication|scripts|storage|test)\/.*\.md$/.test(path)
)

test('the documentation has the words that people search for', async t => {
  t.strictSame(nonstandardInPage('A clean\n  stop fsyncs `synced` [files](rented/README.md).'), [
    'clean stop -> graceful shutdown'
  ])
  t.strictSame(
    found([...pages(), ...FOLDER_PAGES, 'CHANGELOG.md', 'ARCHITECTURE.md'], page => nonstandardInPage(proseOf(page))),
    []
  )
})
