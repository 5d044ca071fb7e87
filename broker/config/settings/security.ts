// Authentication and authorisation. Names, types, defaults and bounds are Kafka's.
import {
  boolean,
  className,
  double,
  ignoredRows,
  int,
  LATER,
  list,
  long,
  password,
  short,
  text,
  word
} from './setting.ts'

export const STANDARD_AUTHORIZER = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'

export const securitySettings = {
  'security.inter.broker.protocol': word(
    'PLAINTEXT',
    ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'],
    'The security protocol between brokers.'
  ),
  'authorizer.class.name': text(
    '',
    `With ${STANDARD_AUTHORIZER}, ACLs decide what each user may do. If the value is empty, every client may do everything.`
  ),
  'super.users': text('', 'Principals to which ACLs do not apply, separated by semicolons: User:admin;User:CN=node-1.'),
  'allow.everyone.if.no.acl.found': boolean(false, 'Whether all users may use a resource for which no ACL exists.'),
  'moldau.first.users': password(
    'SCRAM users that are created if the cluster has none, separated by semicolons: SCRAM-SHA-512=[name=admin,password=SECRET].'
  ),
  'moldau.jaas.file': text(
    null,
    'A JAAS file with a section KafkaServer, for mechanisms without sasl.jaas.config. Default: -Djava.security.auth.login.config in KAFKA_OPTS.'
  ),
  'principal.builder.class': className(
    'org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder',
    "The class that determines the user of a connection. Only Kafka's own classes are accepted.",
    { update: 'per-broker' }
  ),
  'delegation.token.expiry.check.interval.ms': long(3600000, 'How often expired tokens are removed.', { min: 1 }),
  'delegation.token.expiry.time.ms': long(86400000, 'A token expires if it is not renewed within this time.', {
    min: 1
  }),
  'delegation.token.max.lifetime.ms': long(604800000, 'The maximum lifetime of a token, however often it is renewed.', {
    min: 1
  }),
  'delegation.token.secret.key': password('The secret that signs tokens.'),
  'sasl.enabled.mechanisms': list(
    'GSSAPI',
    'The SASL mechanisms that are offered: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER.',
    { update: 'per-broker' }
  ),
  'sasl.mechanism.controller.protocol': text('GSSAPI', 'The SASL mechanism between controllers.'),
  'sasl.mechanism.inter.broker.protocol': text('GSSAPI', 'The SASL mechanism between brokers.', {
    update: 'per-broker'
  }),
  'sasl.server.max.receive.size': int(
    524288,
    'The largest accepted SASL message. If this is not set, the limit is 65536 bytes.'
  ),
  'sasl.server.callback.handler.class': className(
    null,
    "The class that handles the callbacks of the SASL server. Only Kafka's own classes are accepted."
  ),
  'sasl.login.callback.handler.class': className(
    null,
    "The class that handles the callbacks of the JAAS login module. Only Kafka's own classes are accepted."
  ),
  'sasl.login.connect.timeout.ms': int(null, 'Timeout for connections to an identity provider.'),
  'sasl.login.read.timeout.ms': int(null, 'Timeout for responses from an identity provider.'),
  'sasl.login.refresh.window.factor': double('0.8', 'Credentials are renewed after this fraction of their lifetime.', {
    update: 'per-broker'
  }),
  'sasl.jaas.config': password('Login module and its options.', { update: 'per-broker' }),
  ...ignoredRows('Kerberos is not supported', {
    'sasl.kerberos.kinit.cmd': text('/usr/bin/kinit', 'Path of kinit.', { update: 'per-broker' }),
    'sasl.kerberos.min.time.before.relogin': long(
      60000,
      'Tickets are not renewed more often than this, in milliseconds.',
      { update: 'per-broker' }
    ),
    'sasl.kerberos.principal.to.local.rules': list('DEFAULT', 'How a Kerberos principal becomes a user name.', {
      update: 'per-broker'
    }),
    'sasl.kerberos.service.name': text(null, 'The Kerberos name of the service.', { update: 'per-broker' }),
    'sasl.kerberos.ticket.renew.jitter': double(
      '0.05',
      'The renewal of a ticket is delayed at random, by up to this fraction of its lifetime.',
      { update: 'per-broker' }
    ),
    'sasl.kerberos.ticket.renew.window.factor': double(
      '0.8',
      'A ticket is renewed after this fraction of its lifetime.',
      {
        update: 'per-broker'
      }
    )
  }),
  ...ignoredRows(LATER.jvm, {
    'sasl.client.callback.handler.class': className(
      null,
      'A Java class that handles the callbacks of the SASL client.'
    ),
    'sasl.login.class': className(null, 'A Java class that implements client authentication.')
  }),
  ...ignoredRows('the broker fetches a new token when it needs one to authenticate', {
    'sasl.login.refresh.buffer.seconds': short(300, 'Credentials are renewed at least this long before they expire.', {
      update: 'per-broker'
    }),
    'sasl.login.refresh.min.period.seconds': short(60, 'Credentials are not renewed more often than this.', {
      update: 'per-broker'
    }),
    'sasl.login.refresh.window.jitter': double(
      '0.05',
      'The maximum random delay of a renewal, as a fraction of the lifetime of the credentials.',
      { update: 'per-broker' }
    ),
    'sasl.login.retry.backoff.max.ms': long(10000, 'The longest wait between two attempts to authenticate.'),
    'sasl.login.retry.backoff.ms': long(100, 'The wait after the first failed attempt to authenticate.')
  })
}
