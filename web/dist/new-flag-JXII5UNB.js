import{a as o,b as r,c as m,d as p}from"./chunk-GH7KBSQP.js";import"./chunk-A34NHHV3.js";import"./chunk-7QDJ7JL5.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
