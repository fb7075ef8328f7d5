package fsm_test
