import{a as o,b as r,c as m,d as p}from"./chunk-JUAPR37Q.js";import"./chunk-HOJAJD77.js";import"./chunk-4WTJ53B7.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
