// usage: access.js KAFKAJS BOOTSTRAP AUTHORITY PASSWORD
// Creates, describes and deletes ACLs as the user tool.
const assert = require('assert')
const fs = require('fs')
const { Kafka, AclResourceTypes, AclOperationTypes, AclPermissionTypes, ResourcePatternTypes } = require(process.argv[2])

async function main() {
  const [bootstrap, authority, password] = process.argv.slice(3)
  const sasl = { mechanism: 'scram-sha-256', username: 'tool', password }
  const admin = new Kafka({ brokers: [bootstrap], ssl: { ca: fs.readFileSync(authority) }, sasl, connectionTimeout: 30000 }).admin()
  const pattern = { resourceType: AclResourceTypes.TOPIC, resourceName: 'wa', resourcePatternType: ResourcePatternTypes.PREFIXED }
  const entry = { principal: 'User:bob', host: '*', operation: AclOperationTypes.READ, permissionType: AclPermissionTypes.ALLOW }
  const filter = {
    resourceType: AclResourceTypes.TOPIC, resourceName: 'wages', resourcePatternType: ResourcePatternTypes.MATCH,
    operation: AclOperationTypes.ANY, permissionType: AclPermissionTypes.ANY,
  }
  await admin.connect()
  await admin.createAcls({ acl: [{ ...pattern, ...entry }] })
  await assert.rejects(admin.createAcls({ acl: [{ ...pattern, ...entry, host: '10.0.0.1' }] }))
  assert.deepStrictEqual((await admin.describeAcls(filter)).resources, [{ ...pattern, acls: [entry] }])
  assert.strictEqual((await admin.deleteAcls({ filters: [filter] })).filterResponses[0].matchingAcls.length, 1)
  await admin.disconnect()
}

main()
