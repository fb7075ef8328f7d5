import{a as o,b as r,c as m,d as p}from"./chunk-FZ23WWIV.js";import"./chunk-JJMO2JTN.js";import"./chunk-LXQJ5EKF.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
