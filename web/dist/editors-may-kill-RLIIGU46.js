import{a as o}from"./chunk-L7OXIIOJ.js";import"./chunk-JJMO2JTN.js";import"./chunk-LXQJ5EKF.js";export{o as letEditorsKill};
