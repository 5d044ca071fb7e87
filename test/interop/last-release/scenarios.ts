// What both builds are asked to do. A step is one of these:
// - a command without the word `moldau`, with its input after ` < `;
// - an HTTP request, with its body after the path;
// - the name of a client program in programs.ts, which uses the topic and the group that are named like the scenario.
// `T+9` stands for a time in ISO 8601, nine minutes after a fixed one, and `MS+9` for the same in milliseconds.

/** The input of `produce --json`. Each word is VALUE@MINUTE, or VALUE@MINUTE@DUE for a scheduled job. */
function records(words: string): string {
  const lines = words.split(' ').map(word => {
    const [value, minute, due] = word.split('@')
    const headers = due === undefined ? '' : `,"headers":[{"key":"moldau.not.before","value":"MS+${due}"}]`
    return `{"value":"${value}","timestamp":MS+${minute}${headers}}`
  })
  return lines.join('\n')
}

const NEXT_DAY = 2000

export const SCENARIOS: Readonly<Record<string, readonly string[]>> = {
  // First, because later scenarios leave groups behind and in trouble.
  cluster: ['topic create first -p 2', 'topic list', 'doctor -o json', 'GET /readyz', 'GET /api/no-such-route'],

  records: [
    'POST /api/topics {"name":"records","partitions":2}',
    'topic create records',
    'produce records --key-separator : -H source=web < a:{"total":5}\nb:{"total":50}\nc:plain',
    'POST /api/topics/records/records {"key":"a","value":"posted"}',
    'produce records --json < {"value":',
    'consume records -p 0 --exit -o json',
    'consume records -p 0 --exit --format %p|%o|%k|%v|%h',
    'consume records --exit --filter value.total>=10',
    'consume records -p 0 --from -1 --exit',
    'consume missing --exit',
    'GET /api/topics/records/records?partition=0&order=oldest',
    'GET /api/topics/records/partitions/0/records/0',
    'GET /api/topics/records/partitions/0/records/99',
    'topic alter records -p 3 -s retention.ms=86400000',
    'topic describe records -o json'
  ],

  // The record `late` has a time in the first hour, but arrives after that hour's export.
  late: [
    'POST /api/topics {"name":"late","partitions":1}',
    `produce late --json < ${records('a@10 b@50')}`,
    'consume late --from T+0 --to T+60',
    `produce late --json < ${records('c@70 late@55 d@110 e@130')}`,
    'consume late --from T+60 --to T+120',
    'consume late --from T+60 --to T+120 --exact',
    'consume late --from T+120 --to T+60',
    'GET /api/topics/late/records?from=T+60&to=T+120&order=oldest',
    'GET /api/topics/late/records?from=T+120&to=T+60',
    'GET /api/topics/late/records/export?from=T+60&to=T+120&format=csv',
    'replay late --from T+60 --to T+120 --into late-copy --create --keep-timestamps -o json',
    'consume late-copy --exit -o json',
    'POST /api/replays {"topic":"late","into":"late-copy","from":"T+60","to":"T+120","dryRun":true}',
    'replayRanges'
  ],

  groups: [
    'POST /api/topics {"name":"groups","partitions":1}',
    `produce groups --json < ${records('a@10 b@20 c@30 d@40')}`,
    'consume groups -g groups --from start -n 3',
    'group describe groups -o json',
    'group seek groups --to T+20 --dry-run',
    'group seek groups --by -2 -o json',
    'POST /api/groups/groups/seek {"to":"T+30"}',
    'GET /api/groups/groups',
    'consume groups -g groups --exit',
    'group seek missing --to start',
    'group delete groups --yes',
    'GET /api/groups/groups'
  ],

  clients: ['POST /api/topics {"name":"clients","partitions":2}', 'produceAndConsume', 'administer'],

  transactions: [
    'POST /api/topics {"name":"transactions","partitions":1}',
    'commitAbortAndLeaveOpen',
    'POST /api/topics/transactions/records {"value":"plain"}',
    'consume transactions --exit --open-transactions stop',
    'consume transactions --exit --isolation read_uncommitted',
    'GET /api/topics/transactions/records?order=oldest',
    'POST /api/replays {"topic":"transactions","into":"first","from":"start","dryRun":true}',
    'replayUpToTransaction',
    'finish',
    'awaitLastMarker',
    'consume transactions --exit',
    'replayAll'
  ],

  // The delay of `overdue` has long ended.
  skip: [
    'POST /api/topics {"name":"skip","partitions":1}',
    `produce skip --json < ${records('stale@1 overdue@2@3 stale@4 last@20')}`,
    'group seek skip --create --queue --topic skip --to start',
    'group seek skip --to T+10 -o json',
    'work'
  ],

  rewind: [
    'POST /api/topics {"name":"rewind","partitions":1}',
    `produce rewind --json < ${records(`scheduled@1@${NEXT_DAY} retrying@2 early@3 spoilt@20 last@21`)}`,
    'work',
    'group describe rewind -o json',
    'GET /api/groups/rewind/jobs',
    'group seek rewind --to T+10',
    'work',
    'POST /api/groups/rewind/seek {"to":"end","dryRun":true}',
    'POST /api/groups/rewind/seek {"to":"T+21","discard":true}',
    'GET /api/groups/rewind/jobs'
  ],

  letters: [
    'POST /api/topics {"name":"letters","partitions":1,"settings":{"retention.ms":"2592000000"}}',
    'produce letters -k k -H kind=mail < bad\ngood\nlast',
    'workWithDeadLetters',
    'config get topic:dlq.letters -o json',
    'consume dlq.letters --exit -o json',
    'GET /api/groups/letters/dead-letters',
    'group redrive letters --dry-run -o json',
    'group redrive letters',
    'consume letters --from 3 --exit -o json',
    'POST /api/groups/letters/redrive {}'
  ],

  handlers: ['POST /api/topics {"name":"handlers","partitions":1}', 'failInHandler'],

  releases: [
    'POST /api/topics {"name":"releases","partitions":1}',
    'produce releases < first\nsecond',
    'releaseWithReason',
    'postponeByZero',
    'leaveLoopWithOpenJob'
  ],

  // The records are older than the topic's retention.
  deletions: [
    'POST /api/topics {"name":"deletions","partitions":1}',
    `produce deletions --json < ${records('a@1 b@2 c@3')}`,
    'config set topic:deletions retention.ms=3600000',
    'topic trim deletions --before 1 --dry-run',
    'topic trim deletions --before T+3 --yes -o json',
    'consume deletions --from 0 --exit',
    'topic delete deletions --yes',
    'GET /api/topics/deletions',
    'topic list --deleted -o json',
    'topic undelete deletions --dry-run -o json',
    'topic undelete deletions',
    'consume deletions --exit',
    'DELETE /api/topics/deletions',
    'POST /api/deleted-topics/deletions/undelete {"as":"recovered"}'
  ],

  advance: ['advanceTestBroker']
}
