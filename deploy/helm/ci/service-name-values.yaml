# For nsqds that have only the name of the Service.
nsqlookupd:
  nsqdsConnectTo: service
