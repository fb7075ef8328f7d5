import"./chunk-LXQJ5EKF.js";
