package chaos

// Test-only access to the check of kills.
var (
	CheckKills = checkKills
	KillFaults = killFaults
)
