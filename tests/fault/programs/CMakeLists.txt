# ../campaign_results.py starts it.
concordat_add_executable(
    parcel_service
    OUTPUT parcel-service
    SOURCES parcel_service.cpp
    PRIVATE concordat::service concordat_dep::json)
