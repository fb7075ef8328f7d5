import{Ib as o}from"./chunk-JJMO2JTN.js";import"./chunk-LXQJ5EKF.js";export{o as Flag};
