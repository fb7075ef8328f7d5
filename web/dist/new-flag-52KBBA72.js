import{a as o,b as r,c as m,d as p}from"./chunk-W7QNMY5U.js";import"./chunk-B6QP2DH7.js";import"./chunk-XC3WK55F.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
