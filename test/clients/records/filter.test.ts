// The filter language: what it finds, what it refuses, and what it says about a search.
import { test } from 'tap'
import { refusalText } from '../../../clients/commands/records/filter-flags.ts'
import { filterOf } from '../../../clients/console/api/records/filters.ts'
import { filtersOf, whyNoCondition } from '../../../clients/console/page/text/conditions.ts'
import { Filter } from '../../../clients/operations/records/filter/filter.ts'
import { FilterRefusal } from '../../../clients/operations/records/filter/syntax.ts'
import { splitZone } from '../../../clients/operations/records/filter/zones.ts'

const START_MS = Date.parse('2026-12-18T09:00Z')
const HOUR_MS = 3_600_000
const ROWS: readonly [key: string | null, value: string | null, headers: Record<string, string>][] = [
  [
    'a',
    '{"status":"paid","total":12,"id":9007199254740992,"at":"2026-12-18T09:00:00Z","tags":["red","big"],"note":null}',
    { source: 'web' }
  ],
  [
    'b',
    '{"status":"failed","total":700,"id":9007199254740993,"at":"2026-12-18T12:00:00+01:00","items":[{"sku":"A-1"},{"sku":"B-2"}]}',
    { source: 'app', 'retry.count': '10' }
  ],
  [
    '007',
    '{"status":"on hold","total":"99.50","id":"9007199254740994","at":1797595200,"a.b":1,"first name":"O\'Neil"}',
    {}
  ],
  ['salt or pepper', 'not JSON (a > b) 100%', {}],
  [null, null, {}]
]
const RECORDS = ROWS.map(([key, value, headers], offset) => ({
  offset,
  timestamp: START_MS + offset * HOUR_MS,
  key: key === null ? null : Buffer.from(key),
  value: value === null ? null : Buffer.from(value),
  headers: Object.entries(headers).map(([name, text]) => ({ key: name, value: Buffer.from(text) }))
}))

/** The offsets that match, as one text. */
function found(filter: Filter): string {
  return RECORDS.filter(each => filter.matches(each, each.offset % 2))
    .map(each => each.offset)
    .join('')
}

function refusalOf(typed: string): FilterRefusal | null {
  try {
    new Filter([typed])
    return null
  } catch (error) {
    if (error instanceof FilterRefusal) return error
    throw error
  }
}

const MATCHES: Readonly<Record<string, readonly string[]>> = {
  '': [
    'key=7',
    'key==7',
    'value.total>700',
    'value.items[0].sku=B-2',
    'value.status="pa\\*"',
    'value="*tea or coffee*"',
    'value~"tea or coffee"',
    'value~"aid"',
    "value~'JSO '",
    `key='"a"'`,
    'value.tags contains ","'
  ],
  '0': [
    'value.total<13',
    'value.total=12.0',
    'value.tags=red',
    'value.tags contains big',
    'value.note exists',
    'value.id=9007199254740992',
    'value.status="paid"',
    "value.status = 'paid'",
    'value.status=“paid”',
    'value.at<2026-12-18T09:00:00.001Z',
    'value.status ~ /PAID/i',
    'value.status~"^pa"',
    'value~"paid"',
    'value.status like "p_i%"',
    "value.status ILIKE 'PA%'",
    'headers["source"]=web',
    'timestamp=2026-12-18T09:00Z',
    'key~^(a|c)$ and offset<9'
  ],
  '1': [
    'value.total>=100',
    'value.total > "100"',
    'value.status==failed',
    'value.status === "failed"',
    'value.status= failed',
    '$.total>1e2',
    '.total>100',
    'value.id=9007199254740993',
    'value.id>9007199254740992 && value.id<9007199254740994',
    'value.items.sku=B-2',
    'value.items[*].sku=B*',
    '.items[].sku starts with A',
    'value.items[1].sku endswith "2"',
    'header:retry.count>9',
    'headers.source=app',
    'value.at==2026-12-18T11:00Z',
    'value.status=failed AND NOT key=a',
    'key~(^a|^b) and offset>0',
    'key~^a|^b and offset>0',
    'key~^a|^b and!(offset=0)',
    'value.status~paid|failed and value.total>100',
    'value.items exists',
    'partition=1 and offset<3'
  ],
  '2': [
    'value.total==99.5',
    'value.total between 13 and 100',
    'value.status=on hold',
    'value.id>9007199254740993',
    'value."a.b"=1',
    "value['a.b']=1",
    "value.\"first name\" = 'O''Neil'",
    'value.at>2026-12-18T11:30Z',
    'key=007',
    'key>5 and key<8'
  ],
  '3': [
    'key="salt or pepper"',
    'value=not JSON (a > b) 100%',
    'value contains "a > b"',
    'value like "%100\\%"',
    '(value=*(a > b)*)'
  ],
  '4': [
    'value is null',
    'key == null',
    'not key exists',
    '!exists(key)',
    'key=',
    'key="" and offset>0',
    'timestamp>now-30m',
    'timestamp>30m'
  ],
  '01': [
    'key=a or key=b',
    'key=a||key=b',
    'key in (a, b)',
    'key IN ["a","b"]',
    'header:source exists',
    'has(header:source)',
    'offset<=1',
    'key=a or key=b and value.total>100',
    'key~a$ || key=b',
    'timestamp<2026-12-18T11:00Z'
  ],
  '12': [
    'value.status!=paid and value.status is not null',
    'value.status <> paid and value.status != null',
    'value.status < p',
    "value.status in (failed, 'on hold')",
    '(key=a or value.total>50) and not (key=a)'
  ],
  '1234': ['value.status!=paid', 'value.status not in (paid)', 'value.status not like pa%', 'value.status !~ ^p']
}

test('a filter can name the zone of the times that have none', t => {
  const at = (typed: string, zone: string): string => found(new Filter([`${typed} at time zone "${zone}"`]))
  t.equal(at('timestamp>=2026-12-18 20:00:00.000', 'Asia/Tokyo'), '234')
  t.equal(at('timestamp=2026-12-18T15:30', 'Asia/Kolkata'), '1')
  t.equal(at('timestamp=2026-12-17', 'Pacific/Honolulu'), '0')
  t.equal(at('value.at==2026-12-18T04:00', 'America/New_York'), '0')
  t.equal(at('timestamp<2026-12-18T10:00Z', 'Asia/Tokyo'), '0')
  const { zone } = splitZone('key=a at time zone "Europe/Prague"')
  t.strictSame(
    ['03-29T01:59', '03-29T02:30', '03-29T03:00', '10-25T02:30', '10-25T03:00'].map(each =>
      new Date(zone(`2026-${each}`)).toISOString().slice(11, 16)
    ),
    ['00:59', '01:30', '01:00', '00:30', '02:00'],
    'where the clocks change'
  )
  t.match(refusalOf('key=a at time zone "Mars"')?.message, /'Mars' is not a time zone.*position 21/)
  const named = 'timestamp>2026-12-18 at time zone "Asia/Tokyo"'
  t.strictSame(filtersOf(named), [named], 'the search field adds no second zone')
  t.match(filtersOf("select created at time zone 'UTC'")[0], /^any=/, 'and takes other words with the clause as a text')
  t.end()
})

test('filters find the same records in the commands and in the console, in every spelling', t => {
  for (const [offsets, filters] of Object.entries(MATCHES)) {
    for (const typed of filters) {
      const filter = new Filter([typed], { nowMs: START_MS + 4 * HOUR_MS })
      t.equal(found(filter), offsets, typed)
      if (!/30m/.test(typed)) t.equal(found(filterOf(filtersOf(typed))), offsets, `search field: ${typed}`)
    }
  }
  t.end()
})

test('a filter that cannot be parsed is refused with the position of the mistake', t => {
  const cases: readonly [string, number, RegExp][] = [
    ['', 1, /ends where a field/],
    ['total>100', 1, /written value\.total/],
    ['key=a and vaule.total>5', 11, /did you mean value\.total/],
    ['value.total>=', 14, /ends where a number or a text/],
    ['value.total>=100 and', 21, /ends where a field/],
    ['value.total=>100', 12, /write >=/],
    ['value.total>>1', 13, /expected a number/],
    ['value.total>1,000', 13, /neither a number nor a time/],
    ['value.status=paid or failed', 22, /'failed' is not a field/],
    ['key=a value.total=12', 7, /expected 'and' or 'or'/],
    ['key=a & value.total=12', 7, /expected 'and' or 'or'/],
    ['value~salt or pepper', 15, /needs single quotes$/],
    ['key=salt or pepper', 13, /'and', 'or' or brackets needs single quotes$/],
    ['value=*salt or pepper*', 16, /'and', 'or' or brackets needs single quotes$/],
    ['value.first name=Ann', 13, /a name with a space needs quotes/],
    ['key!=:-( and offset>5', 6, /bracket that is not closed/],
    ['key~a|[(] and offset>5', 5, /bracket that is not closed/],
    ['key~a|b $.total<5', 9, /expected 'and' or 'or'/],
    ['key~a|b reason!~x', 9, /expected 'and' or 'or'/],
    ['key!=a header:source exists', 8, /expected 'and' or 'or'/],
    ['(key=a or key=b', 1, /not closed/],
    ['offset>1)', 9, /not opened/],
    ['value.status="paid', 14, /quote is not closed/],
    ['key in (a b)', 9, /commas/],
    ['key in ()', 9, /expected a number or a text/],
    ['value.total', 12, /is not a filter/],
    ['value.total has 5', 13, /expected an operator/],
    ['value.total>value.id', 13, /another field/],
    ['timestamp>yesterday', 11, /not a time/],
    ['value.at>2026-02-31', 10, /not a time/],
    ['offset=x', 8, /not a number/],
    ['key="😀" or key~(', 16, /Invalid regular expression/],
    [`${'('.repeat(5000)}key=a`, 52, /50 levels/]
  ]
  for (const [typed, position, reason] of cases) {
    const refusal = refusalOf(typed)
    t.equal(refusal?.position, position, typed.slice(0, 40))
    t.match(refusal?.reason, reason)
  }
  t.match(refusalText(refusalOf('key=日本 and x>1')!, true), /\(at position 12\)\n {2}key=日本 and x>1\n {15}\^$/)
  t.end()
})

test('a search says which field no record has, and why a record that nearly matches does not', t => {
  const cases: readonly [string, RegExp][] = [
    ['value.totl>1', /^no record that was read has the field value\.totl; did you mean 'total'\?$/],
    ['value.Status!=paid', /did you mean 'status'/],
    ['key=none and value.items.price>1', /value\.items\.price; there are 'sku'$/],
    ['key.id=7', /none of their keys is a JSON object$/],
    ['header:sorce=web', /the header 'sorce'; did you mean 'source'/],
    ['value.status>5', /cannot be compared with '5': it is, for example, 'paid'$/],
    ['value.status=PAID', /'ilike' ignores capitals/],
    ['value.total=99.5', /'99\.50'; == /],
    ['value=null', /write value is null/],
    ['value=failed', /'contains' finds a part/],
    ['key=a,b', /write key in \(a, b\)/],
    ['value~"aid"', /put a space after ~/],
    ['value.total>700', /^$/],
    ['key=a or value.status=PAID', /^$/]
  ]
  for (const [typed, expected] of cases) {
    const filter = new Filter([typed])
    t.strictSame(filter.notes(), [], 'nothing is claimed before a record was read')
    found(filter)
    t.match(
      filter
        .notes()
        .map(each => each.text)
        .join('\n'),
      expected,
      typed
    )
  }
  t.end()
})

test('the search field takes what is not a condition as a text, and says so if it resembles one', t => {
  t.equal(found(filterOf(filtersOf('(a > b)'))), '3')
  t.equal(found(filterOf(filtersOf('"status":"paid"'))), '0')
  t.equal(found(filterOf(filtersOf('salt or pepper'))), '3')
  t.throws(() => filterOf(filtersOf('key=salt or pepper')), { code: 'ERR_USAGE' })
  t.strictSame(
    ['total>100', 'value.total >', 'salt or pepper', '{"a":"b=1"}', 'value.total>1'].map(
      each => whyNoCondition(each)?.position
    ),
    [1, 14, undefined, undefined, undefined]
  )
  t.end()
})

test('JSON that is nested too deeply has no fields, and does not end the search', t => {
  const value = Buffer.from(`${'['.repeat(100_000)}${']'.repeat(100_000)}`)
  const filter = new Filter(['value.a.b=1 or value.0=1 or offset=0'])
  t.equal(filter.matches({ ...RECORDS[0]!, value }, 0), true)
  t.end()
})
