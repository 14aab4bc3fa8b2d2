/** Denies single operations on a test broker with ACLs. The broker must run with the properties in `AUTHORIZER`. */
import {
  type AclEntry,
  AclOperationTypes,
  AclPermissionTypes,
  type AclResourceTypes,
  type Admin,
  ResourcePatternTypes,
} from "kafkajs";

export const AUTHORIZER = {
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "allow.everyone.if.no.acl.found": "true",
};

/** Returns a function that allows reading again. */
export function forbidReading(admin: Admin, type: AclResourceTypes, name: string): Promise<() => Promise<void>> {
  return forbid(admin, AclOperationTypes.READ, type, name);
}

/** Returns a function that allows the operation again. */
export async function forbid(
  admin: Admin,
  operation: AclOperationTypes,
  type: AclResourceTypes,
  name: string,
): Promise<() => Promise<void>> {
  const acl = aclEntries(operation, type, name);
  await admin.createAcls({ acl });
  return async () => {
    await admin.deleteAcls({ filters: acl });
  };
}

function aclEntries(denied: AclOperationTypes, resourceType: AclResourceTypes, resourceName: string): AclEntry[] {
  const entry = (principal: string, operation: AclOperationTypes, permissionType: AclPermissionTypes): AclEntry => ({
    resourceType,
    resourceName,
    resourcePatternType: ResourcePatternTypes.LITERAL,
    principal,
    host: "*",
    operation,
    permissionType,
  });
  return [
    entry("User:*", AclOperationTypes.ALL, AclPermissionTypes.ALLOW),
    entry("User:ANONYMOUS", denied, AclPermissionTypes.DENY),
  ];
}
