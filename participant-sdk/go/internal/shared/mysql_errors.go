package shared

import "reflect"

// The numbers of MySQL's errors on which the package acts. concordat_answer_1() judges all others.
const (
	MySQLRecordChanged    = 1020
	MySQLNoDatabase       = 1046
	MySQLDuplicateKey     = 1062
	MySQLSyntaxError      = 1064
	MySQLNoRightOnTable   = 1142
	MySQLNoTable          = 1146
	MySQLLockTimeout      = 1205
	MySQLLockTableFull    = 1206
	MySQLDeadlock         = 1213
	mysqlReadOnly         = 1290
	MySQLNoProcedure      = 1305
	MySQLNoSavepoint      = 1305
	MySQLNoRightToExecute = 1370
	MySQLUnknownXID       = 1397
	MySQLOutsideXA        = 1400
	MySQLDuplicateXID     = 1440
	MySQLOutOfRange       = 1690
	mysqlReadOnlyMode     = 1836
)

// FailIfReadOnly guards the XA statements, which a read-only server would run. Its error is MySQLOutOfRange.
const FailIfReadOnly = "SELECT EXP(IF(CONCAT(@@read_only) IN ('0', 'OFF'), 0, 1000))"

// mysqlError has the fields of go-sql-driver's *MySQLError.
type mysqlError struct {
	Number         uint16
	State, Message string
}

// MySQLErrorOf searches as errors.As does. The number is 0 if the error does not come from the server.
func MySQLErrorOf(err error) mysqlError {
	switch wrapper := err.(type) {
	case interface{ Unwrap() error }:
		return MySQLErrorOf(wrapper.Unwrap())
	case interface{ Unwrap() []error }:
		for _, wrapped := range wrapper.Unwrap() {
			if found := MySQLErrorOf(wrapped); found.Number != 0 {
				return found
			}
		}
	}
	value := Indirect(reflect.ValueOf(err))
	if !value.IsValid() || value.Type().Name() != "MySQLError" {
		return mysqlError{}
	}
	number, _ := As[uint16](Field(value, "Number"))
	state, _ := As[[5]byte](Field(value, "SQLState"))
	return mysqlError{number, string(state[:]), TextOf(Field(value, "Message"))}
}

// IsReadOnlyServer is true after a fail-over. Only a new connection can reach the primary.
func IsReadOnlyServer(err error) bool {
	number := MySQLErrorOf(err).Number
	return number == mysqlReadOnly || number == mysqlReadOnlyMode || SQLState(err) == "25006"
}

// LostConnection marks an error for IsConnectionLost. The driver's own errors have no type that would tell.
type LostConnection struct{ Cause error }

func (e LostConnection) Error() string { return e.Cause.Error() }

func (e LostConnection) Unwrap() error { return e.Cause }

// JudgeMySQL marks the error of one of the library's own statements.
func JudgeMySQL(err error) error {
	if err != nil && MySQLErrorOf(err).Number == 0 || IsReadOnlyServer(err) {
		return LostConnection{err}
	}
	return err
}
