// The mock of S3 in a process of its own, for the benchmark. The argument is the time that is added to each request. The
// parent gets the settings for a broker, and the server's state for each message that it sends.
import { startMockS3 } from './mock-s3.ts'

const mock = await startMockS3({ delayMs: Number(process.argv[2]) })
const tell = () =>
  process.send?.({
    settings: mock.settings(),
    requests: mock.requests,
    sentBytes: mock.sentBytes,
    keys: [...mock.objects.keys()]
  })
process.on('message', tell).on('disconnect', () => process.exit())
tell()
